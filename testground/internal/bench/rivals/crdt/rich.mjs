// Rich text in Loro and Yjs, with the work and the output of rich.go:
//
//	node rich.mjs LIBRARY rich TASK FOLDER
const minimum = 300 // ms of warming up, and then of measuring, at least
const phrase = 'Some plain and fancy', plain = 'Some plain '.length, marks = 5000, keystrokes = 1000

// Each edit is a transaction, and is encoded for other peers.
const libraries = {
  async loro() {
    const { LoroDoc } = await import('loro-crdt')
    const doc = new LoroDoc(), text = doc.getText('t')
    doc.subscribeLocalUpdates(() => {})
    return {
      text,
      insert(pos, s) { text.insert(pos, s); doc.commit() },
      format(start, end, name) { text.mark({ start, end }, name, true); doc.commit() },
      save: () => doc.export({ mode: 'snapshot' }),
      load: bytes => LoroDoc.fromSnapshot(bytes),
    }
  },
  async yjs() {
    const Y = await import('yjs')
    const doc = new Y.Doc(), text = doc.getText('t')
    doc.on('update', () => {})
    return {
      text,
      insert: (pos, s) => text.insert(pos, s),
      format: (start, end, name) => text.format(start, end - start, { [name]: true }),
      save: () => Y.encodeStateAsUpdate(doc),
      load(bytes) { const copy = new Y.Doc(); Y.applyUpdate(copy, bytes); return copy },
    }
  },
}

function check(text) {
  if (text.toDelta().length !== 2 * marks) throw new Error('the text has other formats')
}

function repeat(work) {
  const times = []
  for (const end = performance.now() + minimum; performance.now() < end;) {
    const start = performance.now()
    work()
    times.push((performance.now() - start) / 1e3)
  }
  return times
}

const [, , library, , task] = process.argv
const lib = await libraries[library]()
lib.insert(0, phrase.repeat(marks))
for (let i = 0; i < marks; i++) lib.format(i * phrase.length + plain, (i + 1) * phrase.length, ['bold', 'italic', 'link'][i % 3])
const saved = lib.save()
let pos = 0
const tasks = {
  type() {
    for (let i = 0; i < keystrokes; i++) {
      pos = (pos + 7919) % (marks * phrase.length)
      lib.insert(pos, 'x')
    }
  },
  open: () => check(lib.load(saved).getText('t')),
}
const [first] = repeat(tasks[task])
const times = repeat(tasks[task]).sort((x, y) => x - y)
check(lib.text)
console.log(JSON.stringify({ first, seconds: (times[(times.length - 1) >> 1] + times[times.length >> 1]) / 2, keys: marks }))
