import { bindTextarea, connect, showCarets } from "/p2pnode/client.js";

const client = connect();
const doc = client.open("note");
const area = document.querySelector("textarea");
const unbind = bindTextarea(doc, "Body", area);
showCarets(doc, "Body", area);
Object.assign(window, { client, doc, area, unbind });
