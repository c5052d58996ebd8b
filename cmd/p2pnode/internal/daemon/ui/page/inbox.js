// A link with which a phone sends files to this machine.
import { ask } from "./api.js";
import { actions, at, bar, linesOf, list, more, nameOf, row, setText } from "./dom.js";
import { button, copy, errorOf, onSubmit } from "./feedback.js";
import { size, when } from "./format.js";
import { poll } from "./poll.js";
import { showUploadLink } from "./ticket.js";

const name = "Link for uploads";
const show = ({ link, folder }) => showUploadLink(name, link, { "Saves to": folder, Expires: when(link.expires) });

const linkRow = (state) => row("link", nameOf(name), actions(
  button("Show", name, () => show(state)),
  button("End", name, () => ask("inbox/end").then(refresh)),
), more(state.link.offline && "Waiting for the host", `expires ${when(state.link.expires)}`));

const uploadRow = (u) => row(`upload ${u.path}`, nameOf(u.path), actions(size(u.received)), bar(u.size > 0 ? u.received / u.size : 0, u.path), more(`from ${u.visitor}`));

const arrivalRow = (e) => row(`file ${e.path}`, nameOf(e.path), actions(e.text && button("Copy", e.path, () => copy(e.text, "Text"))),
  more(!e.error && size(e.size), `from ${e.visitor}`), e.text && linesOf(e.text), e.error && errorOf({ message: e.error }));

const refresh = poll("arrivals", 1, async () => {
  const state = await ask("inbox/state");
  setText(at("inbox-note"), `Anyone who has the link can add files to ${state.folder}.`);
  at("inbox").hidden = Boolean(state.link);
  const running = state.link ? [linkRow(state), ...(state.link.uploads ?? []).map(uploadRow)] : [];
  list("arrivals", [...running, ...(state.arrivals ?? []).map(arrivalRow)], (r) => r);
});

onSubmit("inbox", async () => {
  const state = await ask("inbox/start", { via: at("inbox-host").value.trim() });
  await refresh();
  await show(state);
});
