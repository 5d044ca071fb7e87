// Tests when the outlet, which sends the responses of a connection, releases the memory of queued responses.
import { test } from 'tap'
import type { ByteStream } from '../../../broker/net/network.ts'
import { Outlet } from '../../../broker/net/outlet.ts'
import { SENT_BYTES, TurnWork } from '../../../broker/net/turn-work.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { Holds } from '../../../protocol/memory-pool.ts'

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
