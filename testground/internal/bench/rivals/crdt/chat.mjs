// The chat of chat.go in Yjs, as an array of maps:
//
//	node chat.mjs save|load V1|V2 FOLDER
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as Y from 'yjs'

const count = 100_000, screen = 50
const fieldsAt = i => Object.entries({
  From: `member ${i % 10}`,
  Text: `This is message ${i}, which is about as long as most in a chat.`,
  At: 1_700_000_000_000 + 1000 * i,
})

const [, , task, version, folder] = process.argv
const [encode, apply] = version === 'V2' ? [Y.encodeStateAsUpdateV2, Y.applyUpdateV2] : [Y.encodeStateAsUpdate, Y.applyUpdate]
const file = join(folder, `chat-yjs-${version}`)
const doc = new Y.Doc(), messages = doc.getArray('Messages')

// checkFrom compares the messages from an index on.
function checkFrom(first) {
  const right = (m, i) => fieldsAt(first + i).every(([key, value]) => m.get(key) === value)
  if (messages.length !== count || !messages.slice(first).every(right)) throw new Error('wrong messages')
}

const tasks = {
  save() {
    messages.push(Array.from({ length: count }, (_, i) => new Y.Map(fieldsAt(i))))
    writeFileSync(file, encode(doc))
    return {}
  },
  load() {
    const start = performance.now()
    apply(doc, readFileSync(file))
    checkFrom(count - screen)
    const seconds = (performance.now() - start) / 1000
    checkFrom(0)
    return { seconds, keys: count }
  },
}
console.log(JSON.stringify(tasks[task]()))
