// Tests how large responses are sent. They are written in order and in pieces. A connection writes one piece at a time,
// and all connections together write a limited amount in one turn of the event loop. No matter how the connection ends,
// the memory of a response is released only when the operating system no longer needs that memory.

import { test } from 'tap'
import type { ByteStream } from '../../../broker/net/network.ts'
import { Outlet } from '../../../broker/net/outlet.ts'
import { SENT_BYTES, TurnWork } from '../../../broker/net/turn-work.ts'
import { Holds, MemoryPool } from '../../../protocol/memory-pool.ts'
import { FileSpan } from '../../../storage/log/read/file-span.ts'
import { TestClock } from '../../harness/clock.ts'

const MIB = 2 ** 20

/** A socket whose writes are completed by the test. */
class Peer {
  writes: Buffer[] = []
  destroyed = false
  writableLength = 0
  #done: (() => void)[] = []
  #isCorked = false
  /** The number of bytes in each write to the socket. A vectored write counts as one. */
  readonly sizes: number[] = []

  cork(): void {
    this.#isCorked = true
    this.sizes.push(0)
  }

  uncork(): void {
    this.#isCorked = false
  }

  write(bytes: Buffer, done?: () => void): boolean {
    if (!this.#isCorked) this.sizes.push(0)
    this.sizes.push((this.sizes.pop() as number) + bytes.length)
    this.writes.push(Buffer.from(bytes))
    this.writableLength += bytes.length
    if (done !== undefined) this.#done.push(done)
    return true
  }

  take(): void {
    this.writableLength = 0
    for (const done of this.#done.splice(0)) done()
  }

  get received(): Buffer {
    return Buffer.concat(this.writes)
  }
}

function loop() {
  const clock = new TestClock()
  return { turnWork: new TurnWork(clock, SENT_BYTES), turn: () => clock.endTurn() > 0 }
}

function opened(turnWork: TurnWork) {
  const peer = new Peer()
  let sent = 0
  const outlet = new Outlet({ stream: peer as unknown as ByteStream, turnWork, onSent: () => sent++ })
  return { peer, outlet, sent: () => sent }
}

/** Returns bytes that contain their own position, so that the order can be checked. */
function numbered(size: number, first: number): Buffer {
  const bytes = Buffer.alloc(size)
  for (let at = 0; at + 4 <= size; at += 4) bytes.writeUInt32LE(first + at, at)
  return bytes
}

function held(pool: MemoryPool, size: number): { bytes: Buffer; holds: Holds; isHeld: () => boolean } {
  const bytes = pool.take(size)
  const slab = pool.slabOf(bytes)
  if (slab === null) throw new Error('not of the pool')
  const holds = new Holds()
  holds.add(slab)
  slab.letGo()
  return { bytes, holds, isHeld: () => !holds.isEmpty }
}

test('small responses of one event-loop turn are joined into one write, and their memory is released', async t => {
  const { peer, outlet } = opened(loop().turnWork)
  const { bytes, holds, isHeld } = held(new MemoryPool(), 600 * 1024)
  outlet.queue([Buffer.from('head'), bytes.subarray(0, 1000)])
  outlet.hold(holds)
  outlet.queue([Buffer.from('more')])
  t.equal(peer.sizes.length, 0)
  outlet.flush()
  t.strictSame(peer.sizes, [1008])
  t.notOk(isHeld(), 'the responses were copied, so their memory is free')
  t.ok(outlet.isEmpty)
})

test('a response is copied out of pooled memory before that memory is released', async t => {
  const { peer, outlet } = opened(loop().turnWork)
  const { bytes, holds } = held(new MemoryPool(), 600 * 1024)
  const given: Buffer[] = []
  peer.write = each => given.push(each) > 0
  const response = bytes.subarray(0, 1000)
  outlet.queue([response])
  outlet.hold(holds)
  outlet.flush()
  t.equal(given.length, 1)
  t.not(given[0]?.buffer, response.buffer)
})

test('a large response is written in pieces, before later responses', async t => {
  const { turnWork, turn } = loop()
  const { peer, outlet, sent } = opened(turnWork)
  const { bytes, holds, isHeld } = held(new MemoryPool(), 3 * MIB)
  numbered(3 * MIB, 8).copy(bytes)
  const head = numbered(8, 0)
  outlet.queue([head, bytes])
  outlet.hold(holds)
  outlet.flush()
  t.strictSame(peer.sizes, [MIB], 'the next piece waits until the system has taken this one')
  t.equal(outlet.unsentBytes, 3 * MIB + 8)
  outlet.queue([numbered(100, 3 * MIB + 8)])
  outlet.flush()
  t.strictSame(peer.sizes, [MIB])
  for (let taken = 1; peer.writableLength > 0 || turn(); taken++) {
    t.ok(isHeld() || taken > 3)
    peer.take()
    t.ok(sent() <= 4)
  }
  t.strictSame(peer.sizes, [MIB, MIB, MIB + 8, 100], 'the last eight bytes do not make a piece of their own')
  t.equal(sent(), 4)
  t.notOk(isHeld())
  t.ok(outlet.isEmpty)
  t.equal(outlet.unsentBytes, 0)
  t.strictSame(peer.received, numbered(3 * MIB + 108, 0))
})

test('the bytes written per event-loop turn are limited in total, and every connection makes progress', async t => {
  const { turnWork, turn } = loop()
  const all = Array.from({ length: 20 }, () => opened(turnWork))
  for (const { outlet } of all) {
    outlet.queue([numbered(2 * MIB, 0)])
    outlet.flush()
  }
  const total = () => all.reduce((sum, { peer }) => sum + peer.received.length, 0)
  let before = 0
  let turns = 0
  do {
    const more = total() - before
    t.ok(more <= 2 * SENT_BYTES, `${more} bytes in one turn`)
    before += more
    turns++
    for (const { peer } of all) peer.take()
  } while (turn() && turns < 1000)
  t.ok(all.every(({ peer }) => peer.received.equals(numbered(2 * MIB, 0))))
  t.ok(turns > 5)
})

test('memory that the operating system may still read is retained after the connection has ended', async t => {
  const pool = new MemoryPool()
  const { turnWork } = loop()
  const { peer, outlet, sent } = opened(turnWork)
  const first = held(pool, 2 * MIB)
  const second = held(pool, 2 * MIB)
  const third = held(pool, 2 * MIB)
  for (const { bytes, holds } of [first, second]) {
    outlet.queue([bytes])
    outlet.hold(holds)
    outlet.flush()
  }
  outlet.queue([third.bytes])
  outlet.hold(third.holds)
  peer.destroyed = true
  outlet.close()
  t.ok(first.isHeld())
  t.notOk(second.isHeld() || third.isHeld(), 'responses that were not yet given to the system release their memory')
  peer.take()
  t.notOk(first.isHeld())
  t.strictSame(peer.sizes, [MIB])
  t.equal(sent(), 0)
  t.ok(outlet.isEmpty)
})

test('closing a connection releases the memory of responses that were deferred to a later event-loop turn', async t => {
  const { turnWork, turn } = loop()
  turnWork.spend(1)
  turnWork.spend(2 * SENT_BYTES)
  const { peer, outlet } = opened(turnWork)
  const { bytes, holds, isHeld } = held(new MemoryPool(), 2 * MIB)
  outlet.queue([bytes])
  outlet.hold(holds)
  outlet.flush()
  t.strictSame(peer.sizes, [])
  t.ok(isHeld())
  peer.destroyed = true
  outlet.close()
  t.notOk(isHeld())
  while (turn()) t.strictSame(peer.sizes, [])
})

test('TCP pacing is disabled once per local connection, and never for a connection from another machine', async t => {
  const expectedCalls = { '127.0.0.2': 1, '::ffff:127.0.0.1': 1, '192.0.2.1': 1, '192.0.2.2': 0, '2001:db8::1': 0 }
  for (const [remoteAddress, expected] of Object.entries(expectedCalls)) {
    const { peer, outlet } = opened(loop().turnWork)
    Object.assign(peer, { remoteAddress, localAddress: '192.0.2.1' })
    let calls = 0
    const span: Buffer = Object.assign(Object.create(FileSpan.prototype), {
      length: MIB,
      send: () => MIB,
      read: () => Buffer.alloc(0),
      disablePacing: () => calls++
    })
    outlet.queue([span, span])
    outlet.flush()
    await new Promise(setImmediate)
    t.strictSame({ calls, isSent: outlet.isEmpty }, { calls: expected, isSent: true }, remoteAddress)
  }
})
