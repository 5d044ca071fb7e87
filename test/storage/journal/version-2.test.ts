// The journal that a crashed moldau 0.3 leaves behind.

import { test } from 'tap'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { HEADER_BYTES, OWNER_BYTES } from '../../../storage/journal/format.ts'
import { bytesIn, JournalContent } from '../../../storage/journal/live-entries.ts'
import type { Log } from '../../../storage/log/log.ts'
import { alarmsOf, JOURNAL, Machine } from './fixture.ts'

/** The same commits as moldau 0.3 wrote them. */
function asVersion2(journal: Buffer): Buffer {
  const start = Buffer.from(journal.subarray(0, HEADER_BYTES + OWNER_BYTES))
  start.writeUInt32BE(2, 4)
  start.writeUInt32BE(crc32c(start.subarray(0, 20)), 20)
  const salt = start.subarray(12, 20)
  const parts: Buffer[] = [start]
  for (let at = start.length; at >= 0; at = journal.indexOf(salt, at + 1)) {
    const entries = journal.subarray(at + 24, at + 16 + journal.readUInt32BE(at + 8))
    const sums = Buffer.alloc(8)
    sums.writeUInt32BE(entries.length, 0)
    sums.writeUInt32BE(crc32c(entries), 4)
    parts.push(salt, sums, entries)
  }
  return Buffer.concat(parts)
}

test('a journal of moldau 0.3 is replayed, and its damage is found', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  for (const value of ['third', 'fourth']) await machine.append([log], value)
  const journal = asVersion2(machine.files.readFileSync(JOURNAL)!)
  machine.end('drop')
  await machine.agenda.settled(machine.files.writeFileAtomically(JOURNAL, journal))
  t.strictSame([await machine.valuesAfter('drop'), alarmsOf(machine)], [['first', 'second', 'third', 'fourth'], []])
  journal.write('T', journal.indexOf('third'))
  const bytes = bytesIn(journal)
  t.equal(new JournalContent([bytes]).isDamaged(bytes), true)
})
