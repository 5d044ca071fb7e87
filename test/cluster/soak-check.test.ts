// At the end of a soak run, several checks look for errors. This test causes every kind of error once, and the matching
// check has to find it.
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { checkCopies, checkPartition } from '../../scripts/soak/check.ts'
import { idOf, Notes, TOPIC } from '../../scripts/soak/load.ts'
import { temporaryDirectory } from '../harness/directories.ts'

/** Correct data of a partition with two producers: the acknowledged records, the log, and what the group has read. */
function sound() {
  const notes = new Notes(1)
  const ids = [idOf(0, 0), idOf(0, 1), idOf(1, 0), idOf(0, 2), idOf(1, 5)]
  notes.ack(0, { baseOffset: 0, firstId: idOf(0, 0), count: 2 })
  notes.ack(0, { baseOffset: 2, firstId: idOf(1, 0), count: 1 })
  notes.ack(0, { baseOffset: 3, firstId: idOf(0, 2), count: 1 })
  for (const [offset, id] of ids.entries()) notes.consumed[0]?.set(offset, id)
  return { notes, ids }
}

test('the checks at the end of a soak run find each kind of error', async t => {
  const { notes, ids } = sound()
  t.strictSame(checkPartition(0, ids, notes), [], 'unacknowledged records may be present, and numbers may be missing')
  const change = (fn: (world: ReturnType<typeof sound>) => void): string[] => {
    const world = sound()
    fn(world)
    return checkPartition(0, world.ids, world.notes)
  }
  t.match(change(({ ids }) => ids.splice(3)).join(), /@3: .* was acked, the log has undefined/, 'missing records')
  t.match(change(({ ids }) => ids.splice(2, 1)).join(), /@2: .* was acked, the log has 2/, 'a record at another offset')
  t.match(change(({ ids }) => ids.push(idOf(0, 1))).join(), /@5: 1 is stored again/, 'a repeated record')
  t.match(
    change(({ ids }) => ids.push(idOf(1, 3))).join(),
    /@5: .* of producer 1 comes after/,
    'records in the wrong order'
  )
  t.match(change(({ notes }) => notes.consumed[0]?.delete(4)).join(), /@4: no consumer of the group has read it/)
  t.match(change(({ notes }) => notes.consumed[0]?.set(4, 9)).join(), /@4: a consumer read 9, the log has/)
  t.match(change(({ notes }) => notes.consumed[0]?.set(5, 9)).join(), /@5: a consumer read 9, the log has undefined/)
})

test('the soak check reports replicas that differ in one byte, but ignores where their segments begin', async t => {
  const directory = temporaryDirectory()
  const copy = (node: number, ...segments: string[]): string => {
    const folder = `${directory}/${node}/${TOPIC}-0`
    mkdirSync(folder, { recursive: true })
    segments.forEach((text, index) => {
      writeFileSync(`${folder}/${String(index).padStart(20, '0')}.log`, text)
    })
    writeFileSync(`${folder}/${'0'.padStart(20, '0')}.index`, `${node}`)
    return `${directory}/${node}`
  }
  const one = copy(1, 'abc', 'def')
  const two = copy(2, 'abcd', 'ef')
  const three = copy(3, 'abc', 'deF')
  t.strictSame(checkCopies([one, two], 0), [])
  t.match(checkCopies([one, two, three], 0).join(), /the copies on nodes 1 and 3 differ \(6 and 6 bytes\)/)
})
