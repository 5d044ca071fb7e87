// Recovery cuts a batch whose first sector was lost, and keeps one whose base offset is damaged.
import { test } from 'tap'
import { setBaseOffset } from '../../../../protocol/records/batch.ts'
import { HeaderOrder } from '../../../../storage/log/state/header-order.ts'
import { batchOf } from '../fixture.ts'

function isTorn(found: number, bytesInSector: number, syncedEnd = 0): boolean {
  const batch = batchOf()
  setBaseOffset(batch, 0, found)
  const order = new HeaderOrder({ recoveryPoint: 0, syncedEnd, nextSegment: undefined })
  return order.isTorn(batch, 0, 512 - bytesInSector, 0x1234)
}

test('a base offset is torn only if a lost sector explains its value', async t => {
  t.ok(isTorn(0, 9))
  t.ok(isTorn(0x34, 7))
  t.notOk(isTorn(0x1230, 4), 'a flipped bit behind leading zeros')
  t.notOk(isTorn(0, 100), 'the rest of the sector is there')
  t.notOk(isTorn(0, 9, 0x1235), 'it was synced')
})
