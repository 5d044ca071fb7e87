// The memory budget for requests and responses. All memory is released, every waiting request eventually gets memory,
// and large and normal requests do not block each other. If memory is short, responses become smaller, but never empty.
// A connection is closed if it holds memory that other connections are waiting for, and makes no progress.
import { test } from 'tap'
import { MemoryBudget, type RequestReservation } from '../../../broker/memory/budget.ts'
import { ResponseReservation } from '../../../broker/memory/responses.ts'
import type { Holder } from '../../../broker/memory/share.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'

const MIB = 2 ** 20

/** A budget of 104 MiB for large requests, 16 MiB for small requests, and 32 MiB for responses. While a very large
 *  request is read, 8 of the 104 MiB are reserved for requests of a normal size. */
function budget() {
  const timers: (() => void)[] = []
  const clock = {
    after: (_: number, fn: () => void) => {
      timers.push(fn)
      return { cancel() {} }
    }
  } as unknown as Clock
  const memory = new MemoryBudget({ clock, limitBytes: 192 * MIB, cacheBytes: 64 * MIB, maxFrameBytes: 96 * MIB })
  const used = () => Object.fromEntries(memory.accounts.map(each => [each.name, each.usedBytes / MIB]))
  return { memory, used, tick: () => timers.splice(0).map(fn => fn()) }
}

class Peer implements Holder {
  movedBytes = 0
  ended: string | null = null
  isGranted = false
  readonly room: RequestReservation

  constructor(memory: MemoryBudget, mib: number) {
    this.room = memory.takeFrame(mib * MIB, this, () => {
      this.isGranted = true
    })
  }

  get hasRoom(): boolean {
    return !this.room.isWaiting
  }

  abandon(reason: string): void {
    this.ended = reason
    this.room.giveBack()
  }
}

test('large requests get memory in order, and a very large request does not block normal-sized requests', async t => {
  const { memory, used } = budget()
  const giant = new Peer(memory, 96)
  t.ok(giant.hasRoom, 'a request of the maximum size gets memory')
  const next = new Peer(memory, 60)
  const common = [new Peer(memory, 4), new Peer(memory, 4), new Peer(memory, 4)]
  t.same(
    [next, ...common].map(each => each.hasRoom),
    [false, true, true, false]
  )
  t.equal(memory.waiting, 2)
  common[0]?.room.received()
  common[0]?.room.giveBack()
  t.ok(common[2]?.isGranted)
  giant.room.giveBack()
  t.ok(next.hasRoom)
  const third = new Peer(memory, 50)
  const late = new Peer(memory, 4)
  t.notOk(third.hasRoom)
  t.notOk(late.hasRoom, 'normal requests have a smaller share while a very large one waits')
  common[1]?.room.giveBack()
  t.ok(late.hasRoom)
  t.notOk(third.hasRoom)
  next.room.giveBack()
  t.ok(third.hasRoom)
  const gone = new Peer(memory, 96)
  gone.room.giveBack()
  t.equal(memory.waiting, 0, 'the request of a closed connection leaves the queue')
  for (const each of [third, late, common[2] as Peer]) each.room.giveBack()
  t.equal(used()['large-requests'], 0)
  const many = Array.from({ length: 30 }, () => new Peer(memory, 4))
  t.equal(many.filter(each => each.hasRoom).length, 26, 'without very large requests, normal ones get all the memory')
  const last = new Peer(memory, 96)
  for (const each of many) each.room.giveBack()
  t.ok(last.hasRoom)
})

test('a connection is closed if it stalls in the middle of a request while others wait for memory', async t => {
  const { memory, tick } = budget()
  const [stuck, slow] = [new Peer(memory, 90), new Peer(memory, 4)]
  tick()
  t.equal(stuck.ended, null, 'no connection ends while no other waits')
  const whole = new Peer(memory, 4)
  whole.room.received()
  const waiting = new Peer(memory, 90)
  for (let round = 0; round < 2; round++) {
    slow.movedBytes++
    tick()
  }
  t.match(stuck.ended, /a large request stopped arriving/)
  t.equal(slow.ended, null)
  t.equal(whole.ended, null, 'a connection whose request is complete stays open')
  t.ok(waiting.hasRoom)
  t.equal(memory.abandoned, 1)
  tick()
  tick()
  t.equal(waiting.ended, null)
})

test('a response gets at most half of the free memory, and waits while no memory is free', async t => {
  const { memory, used, tick } = budget()
  const leases = [50, 50, 50].map(wanted => {
    const lease = new ResponseReservation(memory.answers.consumer)
    return { lease, mib: lease.ask(wanted * MIB, true) / MIB }
  })
  t.same(
    leases.map(each => each.mib),
    [16, 8, 4]
  )
  const small = new ResponseReservation(memory.answers.consumer)
  t.equal(small.ask(1000, false), 1000)
  small.settle(1000, 10)
  t.equal(small.bytes, 10)
  const others = Array.from({ length: 300 }, () => new ResponseReservation(memory.answers.consumer))
  for (const each of others) each.ask(MIB, true)
  t.ok(others.every(each => each.bytes >= 64 * 1024))
  const empty = new ResponseReservation(memory.answers.consumer)
  t.equal(empty.ask(MIB, false), 0, 'without free memory, only the first records of a response get any')
  empty.settle(0, 40 * MIB)
  t.notOk(memory.answers.consumer.hasRoom)
  const begun: number[] = []
  memory.answers.consumer.whenFit(() => begun.push(1))
  memory.answers.consumer.whenFit(() => begun.push(2))()
  memory.answers.consumer.whenFit(() => begun.push(3))
  let ended = ''
  const holder = { movedBytes: 0, abandon: (reason: string) => (ended = reason) }
  memory.answers.consumer.heldBy(holder)
  tick()
  tick()
  t.match(ended, /not read/)
  empty.clear()
  t.same(begun, [1, 3], 'responses begin in order, without that of the closed connection')
  for (const each of [...leases.map(each => each.lease), small, ...others]) each.clear()
  t.equal(used().answers, 0)
})

test('callbacks of requests that waited for memory are not called recursively', async t => {
  const { memory } = budget()
  const full = new ResponseReservation(memory.answers.consumer)
  full.settle(0, 100 * MIB)
  let [begun, depth, deepest] = [0, 0, 0]
  const leases: ResponseReservation[] = []
  for (let i = 0; i < 5000; i++) {
    memory.answers.consumer.whenFit(() => {
      deepest = Math.max(deepest, ++depth)
      const lease = new ResponseReservation(memory.answers.consumer)
      lease.settle(lease.ask(MIB, true), 10)
      leases.push(lease)
      begun++
      depth--
    })
  }
  full.clear()
  t.equal(begun, 5000)
  t.equal(deepest, 1)
  for (const each of leases) each.clear()
  t.equal(memory.waiting, 0)
})

test('small requests have to wait when they exceed their share of the memory', async t => {
  const { memory } = budget()
  memory.takeSmall(15 * MIB)
  t.notOk(memory.isTight)
  memory.takeSmall(MIB)
  t.ok(memory.isTight)
  memory.giveSmall(16 * MIB)
  t.notOk(memory.isTight)
  const room = memory.chargeFrame(200 * MIB)
  t.equal(memory.waiting, 0, 'a request that has already arrived does not wait')
  room.giveBack()
})
