// Tests when the outlet, which sends the responses of a connection, releases the memory of queued responses.
import { test } from 'tap'
import type { ByteStream } from '../../../broker/net/network.ts'
import { Outlet } from '../../../broker/net/outlet.ts'
import { SENT_BYTES, TurnWork } from '../../../broker/net/turn-work.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { Holds, MemoryPool } from '../../../protocol/memory-pool.ts'

test("sending a response that holds no pooled memory does not release the next response's memory", async t => {
  const writes: (() => void)[] = []
  const stream = { cork() {}, uncork() {}, write: (_: Buffer, done: () => void) => writes.push(done) }
  const turnWork = new TurnWork(systemClock, SENT_BYTES)
  const outlet = new Outlet({ stream: stream as unknown as ByteStream, turnWork, onSent() {} })
  const holds = new Holds()
  holds.add({ hold() {}, letGo() {} })
  outlet.queue([Buffer.alloc(100_000)])
  outlet.flush()
  outlet.queue([Buffer.alloc(100_000)])
  outlet.hold(holds)
  outlet.flush()
  writes[0]?.()
  t.equal(holds.isEmpty, false)
  writes[1]?.()
  t.equal(holds.isEmpty, true)
})

test('a response that keeps many other records in use is copied when too many responses do that', async t => {
  for (const mayPin of [true, false]) {
    const pool = new MemoryPool()
    pool.isPoisonous = true
    const written: Buffer[] = []
    const stream = { writableLength: 1, cork() {}, uncork() {}, write: (bytes: Buffer) => written.push(bytes) }
    const turnWork = new TurnWork(systemClock, SENT_BYTES)
    const outlet = new Outlet({ stream: stream as unknown as ByteStream, turnWork, onSent() {}, mayPin: () => mayPin })
    const holds = new Holds()
    const blocks = [1, 2, 3].map(value => pool.takeUnshared(2 ** 21).fill(value))
    for (const each of blocks) pool.hold(each, holds)
    for (const each of blocks) pool.letGo(each)
    outlet.queue(blocks.map(each => each.subarray(0, 50_000)))
    outlet.hold(holds)
    outlet.flush()
    t.strictSame([pool.idleBytes, outlet.pinnedBytes], mayPin ? [0, 3 * 2 ** 21 - 150_000] : [3 * 2 ** 21, 0])
    t.ok(Buffer.concat(written).equals(Buffer.concat([1, 2, 3].map(value => Buffer.alloc(50_000, value)))))
  }
})
