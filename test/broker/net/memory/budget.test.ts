// The rules by which memory is granted, and by which connections are closed for it.
import { test } from 'tap'
import { MemoryBudget } from '../../../../broker/net/memory/budget.ts'
import { ConnectionMemory, FIRST_BYTES } from '../../../../broker/net/memory/connection-memory.ts'
import { LOOK_MS } from '../../../../broker/net/memory/progress-watch.ts'
import { ResponseReservation } from '../../../../broker/net/memory/responses.ts'
import { WaitingLine } from '../../../../broker/net/memory/waiting-line.ts'
import { TestClock } from '../../../harness/clock.ts'

const MIB = 2 ** 20
const PRODUCE = 0
const JOIN_GROUP = 11

/** For large requests, a main pool of 96 MiB, of which 48 MiB are only for very large ones, and a reserve of
 *  8 MiB for records. 32 MiB for responses, and 32 MiB more for those that cannot be made smaller. */
class Scene {
  readonly clock = new TestClock(0)
  readonly memory = new MemoryBudget({
    clock: this.clock,
    limitBytes: 192 * MIB,
    cacheBytes: 64 * MIB,
    maxFrameBytes: 96 * MIB
  })
  readonly peers: Peer[] = []

  peer(): Peer {
    const peer = new Peer(this)
    this.peers.push(peer)
    return peer
  }

  many(count: number, begin: (peer: Peer) => void): Peer[] {
    const peers = Array.from({ length: count }, () => this.peer())
    for (const each of peers) begin(each)
    return peers
  }

  /** Peers whose first bytes take a second. */
  slowSenders(count: number, mib: number): Peer[] {
    const peers = this.many(count, each => each.memory.hasRoom(mib * MIB, 10, PRODUCE))
    this.pass(1000)
    for (const each of peers) each.sends(mib).bytesPerLook = 4000
    return peers
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= LOOK_MS) {
      for (const each of this.peers) each.move()
      this.clock.advance(LOOK_MS)
      this.clock.endTurn()
    }
  }

  get closed(): number[] {
    return this.peers.flatMap((each, index) => (each.ended === null ? [] : index))
  }

  get usedBytes(): number {
    return this.memory.accounts.reduce((sum, each) => sum + each.usedBytes, 0)
  }
}

class Peer {
  readonly reader = { bufferedBytes: 0, missingBytes: 0, receivedBytes: 0 }
  readonly outlet = { unsentBytes: 0, unsentSpanBytes: 0, sentBytes: 0, heldBytes: 0, pinnedBytes: 0, isLate: false }
  readonly memory: ConnectionMemory
  bytesPerLook = 0
  ended: string | null = null

  constructor({ memory: budget, clock }: Scene) {
    this.memory = new ConnectionMemory({
      isOfNode: () => false,
      budget,
      isController: false,
      reader: this.reader,
      outlet: this.outlet,
      nowMs: () => clock.monotonicMs(),
      isLate: () => false,
      resume() {},
      releaseWaiting() {},
      abandon: reason => {
        this.ended = reason
      }
    })
  }

  sends(mib: number, apiKey = PRODUCE): this {
    this.reader.missingBytes = mib * MIB
    this.memory.hasRoom(mib * MIB, FIRST_BYTES, apiKey)
    return this
  }

  owes(mib: number): this {
    this.outlet.unsentBytes = this.outlet.heldBytes = mib * MIB
    this.memory.sent()
    return this
  }

  move(): void {
    if (this.memory.isReceiving) this.reader.receivedBytes += this.bytesPerLook
    if (this.outlet.heldBytes > 0) this.outlet.sentBytes += this.bytesPerLook
  }
}

test('a client that was fast, the newest and the oldest waiter take turns', async t => {
  const line = new WaitingLine<{ bytes: number; sinceMs: number; wasFast: boolean }>()
  for (let sinceMs = 0; sinceMs < 7; sinceMs++) line.add({ bytes: 1, sinceMs, wasFast: sinceMs === 3 })
  const served: number[] = []
  line.serve(
    () => true,
    each => served.push(each.sinceMs)
  )
  t.strictSame(served, [3, 6, 0, 5, 4, 1, 2])
})

test('an announced size takes no memory', async t => {
  const scene = new Scene()
  t.notOk(scene.peer().memory.hasRoom(90 * MIB, FIRST_BYTES - 1, PRODUCE))
  t.strictSame([scene.usedBytes, scene.memory.waiting], [0, 0])
})

test('slow senders wait for each other, stay connected, and leave a reserve for fast ones', async t => {
  const scene = new Scene()
  const slow = scene.slowSenders(82, 1)
  t.equal(scene.memory.waiting, 34)
  t.ok(scene.peer().sends(1).memory.isReceiving)
  scene.pass(40_000)
  t.strictSame(scene.closed, [])
  for (const each of slow.slice(0, 34)) each.memory.close()
  t.equal(scene.memory.waiting, 0)
  for (const each of scene.peers) each.memory.close()
  t.equal(scene.usedBytes, 0)
})

test('the slowest sender in a reserve is closed for a fast one, and only then', async t => {
  const scene = new Scene()
  scene.slowSenders(1, 96)
  for (const bytesPerLook of [3000, 1000, 2000, 4000]) scene.peer().sends(2).bytesPerLook = bytesPerLook
  scene.pass(5000)
  t.strictSame(scene.closed, [])
  const fast = scene.peer().sends(1)
  scene.pass(LOOK_MS)
  t.strictSame(scene.closed, [])
  scene.pass(LOOK_MS)
  t.strictSame([scene.closed, fast.memory.isReceiving, scene.memory.abandoned], [[2], true, 1])
})

test('a sender that pauses for a moment among fast ones stays connected', async t => {
  const scene = new Scene()
  scene.slowSenders(1, 96)
  for (const bytesPerLook of [0, MIB, MIB, MIB]) scene.peer().sends(2).bytesPerLook = bytesPerLook
  scene.peer().sends(1)
  scene.pass(1000)
  t.strictSame([scene.closed, scene.memory.waiting], [[], 1])
})

test('other requests cannot take the reserve for records', async t => {
  const scene = new Scene()
  scene.many(200, each => each.sends(1, JOIN_GROUP))
  t.ok(scene.peer().sends(8).memory.isReceiving)
})

test('single bytes do not keep the memory that a slow sender waits for', async t => {
  const scene = new Scene()
  scene.peer().sends(96).bytesPerLook = 1
  const [slow] = scene.slowSenders(1, 1)
  scene.pass(9000)
  t.strictSame(scene.closed, [])
  scene.pass(1200)
  t.strictSame([scene.closed, slow?.memory.isReceiving], [[0], true])
})

test('a very large fast request displaces as few slow ones as it needs, but not one of its own size', async t => {
  const scene = new Scene()
  scene.slowSenders(100, 1)
  const large = scene.peer().sends(60)
  large.bytesPerLook = MIB
  scene.pass(4400)
  t.strictSame([scene.closed.length, large.memory.isReceiving], [12, true])
  const rival = scene.peer().sends(60)
  scene.pass(10_000)
  t.strictSame([large.ended, rival.memory.isWaiting], [null, true])
})

test('unfinished small requests are closed only above their limit', async t => {
  const scene = new Scene()
  const begin = (peer: Peer): void => {
    peer.reader.bufferedBytes = MIB / 16
    peer.memory.buffered(true)
  }
  scene.many(512, begin)
  scene.pass(60_000)
  t.strictSame(scene.closed, [])
  scene.many(10, begin)
  scene.pass(2 * LOOK_MS)
  t.equal(scene.closed.length, 10)
})

test('a response gets at most half of the free memory, and its first records always get some', async t => {
  const { memory } = new Scene()
  const lease = () => new ResponseReservation(memory.answers.consumer)
  t.strictSame(
    [50, 50, 50].map(wanted => lease().ask(wanted * MIB, true) / MIB),
    [16, 8, 4]
  )
  const asked = Array.from({ length: 2000 }, () => lease().ask(MIB, true))
  t.equal(Math.min(...asked), 64 * 1024)
  t.equal(lease().ask(MIB, false), 0)
})

test('a large batch waits for memory, and the newest peer that does not read is closed for it', async t => {
  const scene = new Scene()
  const peers = scene.many(8, each => each.owes(8))
  for (const each of peers.slice(0, 7)) each.bytesPerLook = 100_000
  const lease = new ResponseReservation(scene.memory.answers.consumer)
  let wakes = 0
  t.notOk(lease.exceed(0, 4 * MIB))
  lease.waitIfLacking({ wake: () => wakes++ })
  scene.pass(3 * LOOK_MS)
  t.strictSame([scene.closed, wakes], [[7], 1])
  t.ok(lease.exceed(0, 4 * MIB))
  t.equal(scene.usedBytes, 60 * MIB)
  scene.pass(60_000)
  t.strictSame(scene.closed, [7], 'peers that read stay connected')
})

test('thousands of waiting responses are granted without recursion', async t => {
  const { consumer } = new Scene().memory.answers
  consumer.take(100 * MIB)
  let granted = 0
  const use = (): void => {
    granted++
    consumer.take(-MIB)
  }
  for (let count = 0; count < 20_000; count++) consumer.whenFree(MIB, false, use)
  consumer.take(-100 * MIB)
  t.strictSame([granted, consumer.usedBytes], [20_000, 0])
})

test('unread responses are closed at once far above the limit, soon above it, and late at it', async t => {
  const scene = new Scene()
  const left = (): number => scene.usedBytes / MIB
  scene.many(200, each => each.owes(1))
  scene.clock.endTurn()
  t.equal(left(), 97)
  scene.pass(2 * LOOK_MS)
  t.equal(left(), 65)
  scene.pass(29_000)
  t.equal(left(), 65)
  scene.pass(1000)
  t.equal(left(), 31)
})

test('a single response may have any size', async t => {
  const scene = new Scene()
  scene.peer().owes(200).bytesPerLook = 100_000
  scene.clock.endTurn()
  scene.pass(60_000)
  t.strictSame(scene.closed, [])
})

test('requests have to wait when they exceed their share of the memory', async t => {
  const { memory } = new Scene()
  memory.takeSmall(15 * MIB)
  t.notOk(memory.isTight)
  memory.takeSmall(MIB)
  t.ok(memory.isTight)
  memory.giveSmall(16 * MIB)
  const room = memory.requests.charge(200 * MIB)
  t.strictSame([memory.waiting, memory.isTight], [0, true], 'a request that has already arrived does not wait')
  memory.requests.giveBack(room)
  t.notOk(memory.isTight)
})
