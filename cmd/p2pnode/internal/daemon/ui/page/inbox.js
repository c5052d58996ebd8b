// A link with which a phone sends files to this machine.
import { ask } from "./api.js";
import { actions, at, bar, linesOf, more, nameOf, patch, row, setText } from "./dom.js";
import { button, confirmed, copy, errorOf, onSubmit } from "./feedback.js";
import { count, size, when } from "./format.js";
import { poll } from "./poll.js";
import { showUploadLink } from "./ticket.js";

const name = "Link for uploads";
const show = ({ link, folder }) => showUploadLink(name, link, { "Saves to": folder, Expires: when(link.expires) });

// end always asks, since a batch shows no running upload between two of its files.
async function end() {
  const effect = "Files that are still on their way are cut off, and the link stops working. Those that have arrived stay.";
  if (!await confirmed("End the link for uploads?", effect, "End")) return;
  await ask("inbox/end");
  await refresh();
}

const linkRow = (state) => row("link", nameOf(name), actions(
  button("Show", name, () => show(state)),
  button("End", name, end),
), more(state.link.offline && "Waiting for the host", `expires ${when(state.link.expires)}`));

const uploadRow = (u) => row(`upload ${u.path}`, nameOf(u.path), actions(size(u.received)), bar(u.size > 0 ? u.received / u.size : 0, u.path), more(`from ${u.visitor}`));

const arrivalRow = (e) => row(`file ${e.path}`, nameOf(e.path), actions(e.text && button("Copy", e.path, () => copy(e.text, "Text"))),
  more(!e.error && size(e.size), `from ${e.visitor}`), e.text && linesOf(e.text), e.error && errorOf({ message: e.error }));

const summaryRow = ({ arrivals, earlier = 0, folder }) => row("summary", nameOf(count(arrivals.length + earlier, "upload")),
  actions(button("Clear list", "", () => ask("inbox/clear").then(refresh))),
  more(earlier && `The latest ${arrivals.length} are listed`, `The files stay in ${folder}`));

const refresh = poll("arrivals", 1, async () => {
  const state = await ask("inbox/state");
  setText(at("inbox-note"), `Anyone who has the link can add files to ${state.folder}.`);
  at("inbox").hidden = Boolean(state.link);
  const running = state.link ? [linkRow(state), ...(state.link.uploads ?? []).map(uploadRow)] : [];
  const arrived = state.arrivals ? [summaryRow(state), ...state.arrivals.map(arrivalRow)] : [];
  patch(at("arrivals"), [...running, ...arrived]);
});

onSubmit("inbox", async () => {
  const state = await ask("inbox/start", { via: at("inbox-host").value.trim() });
  await refresh();
  await show(state);
});
