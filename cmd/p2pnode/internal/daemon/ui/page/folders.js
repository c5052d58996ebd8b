// The state of the remembered live folders.
import { ask } from "./api.js";
import { actions, h, list, more, nameOf, row } from "./dom.js";
import { errorOf } from "./feedback.js";
import { count, when } from "./format.js";
import { poll } from "./poll.js";

const tones = { "up-to-date": "ok", held: "warning", unknown: "warning", stopped: "warning", failing: "problem", ended: "problem" };
const advice = { stopped: "start it with p2pnode folders run", paused: "continue with p2pnode folders resume", unknown: "the publisher does not answer" };

function folderRow(f) {
  const badge = h("span", { class: `badge ${tones[f.state] ?? ""}` }, f.state.replaceAll("-", " "));
  return row(`${f.role} ${f.path}`, nameOf(f.path.split(/[\\/]/).at(-1)), actions(badge), more(
    `${f.role === "publish" ? "Published from" : "Followed into"} ${f.path}`, advice[f.state],
    f.followers && `${f.followers.filter((peer) => peer.current).length} of ${count(f.followers.length, "follower")} up to date`,
    f.contact && `last contact ${when(f.contact)}`,
    f.held && `${count(f.held_count, "file")} held back, such as ${f.held[0]}`,
    f.kept && `your edits are in ${f.kept}`,
  ), f.problem && errorOf({ message: f.problem }));
}

poll("folders", 2, async () => {
  const { folders = [] } = await ask("folders");
  list("folders", folders, folderRow, "To keep a folder published, run p2pnode share --live --remember FOLDER.");
});
