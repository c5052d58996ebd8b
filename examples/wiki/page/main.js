import { bindTextarea, connect, showCarets } from "/p2pnode/client.js";

const $ = (selector) => document.querySelector(selector);
const say = (text) => ($("p").textContent = text);
const client = connect();

client.watch("names").subscribe(({ value }) => {
  const items = (value?.rows ?? []).map((row) => {
    const item = document.createElement("li");
    item.append(Object.assign(document.createElement("a"), { href: `#${row.id}`, textContent: row.value }));
    return item;
  });
  $("ul").replaceChildren(...items);
});

$("form").onsubmit = (event) => {
  event.preventDefault();
  client.call("add", $("#name").value).then((id) => (location.hash = id), (error) => say(error.message));
  $("form").reset();
};

let ends = [];
function openPage() {
  for (const end of ends.splice(0)) end();
  $("textarea").hidden = !location.hash;
  if (!location.hash) return;

  const doc = client.open(location.hash.slice(1));
  $("#me").oninput = () => doc.setPresence({ name: $("#me").value });
  $("#me").oninput();
  ends = [
    bindTextarea(doc, "Body", $("textarea")),
    showCarets(doc, "Body", $("textarea")),
    doc.subscribe(({ error, connected, saved }) => say(error?.message ?? (!connected ? "Connecting" : saved ? "Saved" : "Saving"))),
    () => doc.close(),
  ];
}
addEventListener("hashchange", openPage);
openPage();
