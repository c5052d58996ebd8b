// Replays the histories of richtext_loro_test.go in Loro. The argument is a folder in which npm has installed it.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { json } from "node:stream/consumers";

const { LoroDoc } = createRequire(resolve(process.argv[2], "package.json"))("loro-crdt");
const styles = { bold: { expand: "after" }, color: { expand: "after" }, link: { expand: "none" }, comment: { expand: "none" } };

// replay returns no text if a step meets other characters than it did in Go.
function replay(docs, steps) {
  const pull = (to, from) => docs[to].import(docs[from].export({ mode: "update" }));
  const texts = docs.map((doc) => doc.getText("text"));
  const skipped = [];
  for (const step of steps) {
    if (step.From !== step.By) {
      pull(step.By, step.From);
      continue;
    }
    const text = texts[step.By];
    if (text.toString() !== step.Before) return {};
    const range = { start: step.Pos, end: step.Pos + step.Count };
    if (!step.Name) text.splice(step.Pos, step.Count, step.Insert);
    else if (step.Value === null) text.unmark(range, step.Name);
    else text.mark(range, step.Name, step.Value);
    if (docs[step.By].getPendingTxnLength() === 0) skipped.push(step.Name);
    docs[step.By].commit();
  }
  pull(0, 1);
  pull(0, 2);
  return { text: texts[0].toDelta(), skipped };
}

const results = (await json(process.stdin)).map((run) => {
  const docs = [1, 2, 3].map((peer) => {
    const doc = new LoroDoc();
    doc.setPeerId(peer);
    doc.configTextStyle(styles);
    return doc;
  });
  const result = replay(docs, run.Steps);
  docs.forEach((doc) => doc.free());
  return result;
});
console.log(JSON.stringify(results));
