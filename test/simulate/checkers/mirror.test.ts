// A mirror is the checkers' copy of a replica's log. It must contain the same records as the log's files after
// truncations, new segments, restarts and replaced disks.
import { test } from 'tap'
import { checkComplete } from '../../../clients/simulate/checkers/replicas/leaders.ts'
import { Ledger } from '../../../clients/simulate/checkers/replicas/ledger.ts'
import { type LogView, Mirror } from '../../../clients/simulate/checkers/replicas/mirror.ts'
import { type Row, Rows, rowAt } from '../../../clients/simulate/checkers/replicas/rows.ts'
import { batch } from './batches.ts'

test("the checker's mirror of a log follows truncations and segment rolls", t => {
  let segments: { baseOffset: number; bytes: Buffer }[] = [{ baseOffset: 0, bytes: Buffer.alloc(0) }]
  const write = (bytes: Buffer): void => {
    const last = segments.at(-1) as (typeof segments)[number]
    last.bytes = Buffer.concat([last.bytes, bytes])
  }
  const readAt = (path: string, buffer: Buffer, position: number): number =>
    (segments.find(each => String(each.baseOffset) === path)?.bytes ?? Buffer.alloc(0)).copy(buffer, 0, position)
  const view = (end: number): LogView => ({
    logStartOffset: 0,
    logEndOffset: end,
    writtenEndOffset: end,
    durableEndOffset: end,
    isOffline: false,
    segments: segments.map(({ baseOffset, bytes }) => {
      return { baseOffset, file: { path: String(baseOffset) }, writtenBytes: bytes.length }
    })
  })
  const mirror = new Mirror('x', new Rows('x'))
  const gone: Row[] = []
  const look = (end: number): number[] => {
    mirror.update(view(end), readAt, rows => gone.push(...rows))
    return mirror.rows.map(each => each.base)
  }
  write(batch({ base: 0 }))
  write(batch({ base: 1, count: 2 }))
  t.strictSame(look(3), [0, 1])
  segments.push({ baseOffset: 3, bytes: batch({ base: 3 }) })
  t.strictSame(look(4), [0, 1, 3])
  // Since the last call, the log was truncated to offset 1, which removed the second segment. Then new records were
  // written to the first segment.
  segments = [{ baseOffset: 0, bytes: Buffer.concat([batch({ base: 0 }), batch({ base: 1, epoch: 2, count: 5 })]) }]
  t.strictSame(look(6), [0, 1])
  t.strictSame(
    gone.map(each => each.base),
    [1, 3]
  )
  write(batch({ base: 7, epoch: 2 }))
  t.throws(() => look(8), /^contiguous-log: /, 'a missing batch')
  t.end()
})

test('the simulator remembers synced batches across restarts, until a truncation or a disk replacement', t => {
  let bytes: Buffer = Buffer.alloc(0)
  const readAt = (_: string, into: Buffer, position: number): number => bytes.copy(into, 0, position)
  const mirror = new Mirror('x', new Rows('x'))
  const look = (end: number, durableEndOffset: number): number => {
    const segments = [{ baseOffset: 0, file: { path: '0' }, writtenBytes: bytes.length }]
    const ends = { logStartOffset: 0, logEndOffset: end, writtenEndOffset: end, durableEndOffset, isOffline: false }
    mirror.update({ ...ends, segments }, readAt, () => {})
    return mirror.syncedEnd
  }
  bytes = Buffer.concat([batch({ base: 0 }), batch({ base: 1 }), batch({ base: 2 })])
  t.equal(look(3, 2), 2)
  mirror.reread()
  t.equal(look(3, 0), 2, 'the next process starts with a lower synced end')
  t.equal(look(3, 3), 3)
  mirror.reread()
  bytes = batch({ base: 0 })
  t.equal(look(1, 0), 1, 'no more batches count than the log has')
  bytes = Buffer.concat([bytes, batch({ base: 1, epoch: 2 })])
  t.equal(look(2, 0), 1, 'new batches at the same offsets do not count as synced')
  mirror.damaged(2)
  t.equal(look(2, 0), 0, 'batches of a replaced disk do not count')
  t.end()
})

test('if a snapshot has replaced all records of a log, the mirror of the log ends at the log start offset', t => {
  const mirror = new Mirror('x', new Rows('x'), true)
  const ends = { logStartOffset: 7, logEndOffset: 7, writtenEndOffset: 7, durableEndOffset: 7, isOffline: false }
  mirror.update(
    { ...ends, segments: [] },
    () => 0,
    () => {}
  )
  t.equal(mirror.end, 7)
  t.equal(mirror.syncedEnd, 7)
  const ledger = new Ledger({ name: 'x', topic: 'x', copies: 2, isOfWriters: false, nodeIds: [1] })
  ledger.rows.push(rowAt(batch({ base: 6 }), 0))
  t.doesNotThrow(() => checkComplete(ledger, mirror, 2), 'committed records below the log start are in the snapshot')
  t.end()
})
