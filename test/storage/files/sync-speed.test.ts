// When a disk counts as slow.
import t from 'tap'
import { MeasuredSyncSpeed } from '../../../storage/files/sync-speed.ts'

function isSlowAfter(speed: MeasuredSyncSpeed, count: number, ms: number, waitedMs = ms): boolean {
  for (let i = 0; i < count; i++) speed.add(ms, waitedMs, false)
  return speed.isSlow
}

t.test('the verdict follows a lasting change, and no outliers', async t => {
  const speed = new MeasuredSyncSpeed()
  t.equal(isSlowAfter(speed, 8, 2), true)
  t.equal(isSlowAfter(speed, 2, 0.1), true)
  t.equal(isSlowAfter(speed, 1000, 2), true)
  t.equal(isSlowAfter(speed, 50, 0.1), false)
  t.equal(isSlowAfter(speed, 50, 2), false)
  t.equal(isSlowAfter(speed, 50, 2), true)
})

t.test('the wait for a busy event loop changes no verdict', async t => {
  const speed = new MeasuredSyncSpeed()
  t.equal(isSlowAfter(speed, 1000, 20, 0.2), false)
  t.equal(isSlowAfter(speed, 8, 2), true)
  t.equal(isSlowAfter(speed, 1000, 20, 0.2), true)
})
