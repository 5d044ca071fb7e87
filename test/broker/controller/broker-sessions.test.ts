// How the controller detects dead brokers. If the process of a broker has ended, the controller notices this at once:
// the connection closes, and the address refuses new connections. A broker that is only silent is fenced after its
// whole session timeout. Pauses of the controller's own process do not count towards the timeout.
import { test } from 'tap'
import { BrokerSessions, type Caller } from '../../../broker/controller/broker-sessions.ts'
import type { Address } from '../../../broker/net/network.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Stalls } from '../../../broker/runtime/stalls.ts'
import { TestClock } from '../../harness/clock.ts'
import { connection, turns } from './fixture.ts'

type Found = 'answered' | 'refused' | 'silent'

const ADDRESS: Address = { host: 'b2', port: 9092 }

/** Sessions with a timeout of 6 s. The test decides the result of each address check. */
class Watch {
  readonly clock = new TestClock(0)
  readonly stalls = new Stalls(this.clock)
  readonly fenced: string[] = []
  found: Found = 'answered'
  looks = 0
  /** If this is set, the results of address checks wait for this promise. */
  held: Promise<void> | null = null
  address: Address | null = ADDRESS
  /** The in-sync replicas of one partition. A broker that is fenced is removed from this list. */
  isr: number[] = []
  readonly sessions: BrokerSessions = new BrokerSessions({
    nodeId: 1,
    clock: this.clock,
    stalls: this.stalls,
    logger: createLogger({ level: 'silent' }),
    timeoutMs: () => 6000,
    addressOf: () => this.address,
    probe: async () => {
      this.looks++
      const { found } = this
      await this.held
      return found
    },
    mustDelayDeparture: (brokerId, awaitsContact) => {
      const running = this.isr.filter(id => !this.sessions.downBrokers().has(id))
      return this.isr.includes(brokerId) && running.length > 0 && running.every(awaitsContact)
    },
    fence: (brokerId, why) => {
      this.fenced.push(`${brokerId} ${why}`)
      this.isr = this.isr.filter(id => id !== brokerId)
    }
  })

  constructor(brokerIds: number[] = []) {
    this.stalls.start()
    this.sessions.begin(brokerIds)
  }

  /** Sends a heartbeat of broker 2. */
  beat(caller: Caller | null = null): void {
    this.sessions.touch(2, 0, caller)
  }

  /** Advances the clock in short steps. After each step, the event loop reads received data. */
  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 50) {
      this.clock.advance(Math.min(50, left))
      this.clock.endTurn()
      await turns(1)
    }
  }

  /** Simulates a paused process. After the pause, timers run first, and only then is the received data read. */
  stall(ms: number, arrived: () => void = () => {}): void {
    this.clock.advance(ms)
    arrived()
    this.clock.endTurn()
  }
}

test('a broker is considered gone when its connection ends and its address refuses connections', async t => {
  const watch = new Watch()
  const line = connection()
  watch.beat(line)
  await watch.pass(1000)
  t.equal(watch.looks, 0, 'no address is checked while the connection is open')
  watch.found = 'refused'
  line.end()
  await turns(2)
  t.strictSame(watch.fenced, ['2 gone'], 'the session ends without a delay')
  t.notOk(watch.sessions.isValid(2))
  await watch.pass(10_000)
  t.strictSame(watch.fenced, ['2 gone'], 'the broker is fenced once')
})

test('when a connection with several registrations ends, the controller checks the address only once', async t => {
  const watch = new Watch()
  const line = connection()
  let listeners = 0
  const { signal } = line
  const listen = signal.addEventListener.bind(signal)
  signal.addEventListener = ((...of: Parameters<typeof listen>) => {
    listeners++
    listen(...of)
  }) as typeof listen
  for (let i = 0; i < 20; i++) watch.sessions.registered(2, { connectionId: 7, signal })
  t.equal(listeners, 1)
  watch.found = 'refused'
  line.end()
  await turns(2)
  t.strictSame(watch.fenced, ['2 gone'])
})

test('a broker is fenced even if its listener closes a little later than its connection', async t => {
  const watch = new Watch()
  const line = connection()
  watch.beat(line)
  line.end()
  await turns(2)
  t.strictSame(watch.fenced, [], 'the address accepts connections, so the broker stays')
  watch.found = 'refused'
  await watch.pass(150)
  t.strictSame(watch.fenced, ['2 gone'])
})

test('a disconnected broker keeps its session if a connection to its address succeeds or hangs', async t => {
  for (const found of ['answered', 'silent'] as const) {
    const watch = new Watch()
    const line = connection()
    watch.beat(line)
    watch.found = found
    line.end()
    await watch.pass(5500)
    t.strictSame(watch.fenced, [], found)
    t.equal(watch.looks, 3)
    await watch.pass(1100)
    t.strictSame(watch.fenced, ['2 silent'], 'the session ends after the timeout')
  }
})

test('a heartbeat on any connection cancels the address check of a disconnected broker', async t => {
  const watch = new Watch()
  const first = connection(1)
  const second = connection(2)
  watch.beat(first)
  let go = (): void => {}
  watch.held = new Promise(resolve => {
    go = resolve
  })
  watch.found = 'refused'
  first.end()
  watch.beat(second)
  go()
  await watch.pass(1000)
  t.strictSame(watch.fenced, [], 'a heartbeat arrived on another connection before the check ended')
  t.equal(watch.looks, 1)
  watch.held = null
  const third = connection(3)
  watch.beat(third)
  second.end()
  await watch.pass(1000)
  t.equal(watch.looks, 1, 'the end of an older connection starts no check')
  third.end()
  await turns(2)
  t.strictSame(watch.fenced, ['2 gone'], 'the end of the current connection starts one')

  const late = new Watch()
  late.found = 'refused'
  late.beat(third)
  await turns(2)
  t.strictSame(late.fenced, ['2 gone'], 'the connection may end before its last heartbeat is processed')
})

test('the controller does not check the address of a broker that has completed a controlled shutdown', async t => {
  const watch = new Watch()
  const line = connection()
  watch.beat(line)
  watch.found = 'refused'
  watch.sessions.remove(2)
  line.end()
  await watch.pass(7000)
  t.strictSame(watch.fenced, [])
  t.equal(watch.looks, 0)
})

test("a new controller checks every broker's address once, and gives each broker a full session timeout", async t => {
  const gone = new Watch([2, 3])
  gone.found = 'refused'
  await turns(2)
  t.equal(gone.looks, 2)
  await gone.pass(30)
  t.strictSame(gone.fenced, ['2 gone', '3 gone'])

  const live = new Watch([2])
  await live.pass(5900)
  t.strictSame(live.fenced, [])
  await live.pass(700)
  t.strictSame(live.fenced, ['2 silent'])

  const over = new Watch([2])
  over.found = 'refused'
  over.sessions.end()
  await over.pass(7000)
  t.strictSame(over.fenced, [], 'another controller is active, so this one fences no broker')
})

test("pauses of the controller's process do not count towards the session timeouts of brokers", async t => {
  const watch = new Watch()
  watch.beat()
  await watch.pass(5000)
  watch.stall(60_000)
  await watch.pass(500)
  t.strictSame(watch.fenced, [], 'a minute in which this process stood still does not count')
  await watch.pass(1200)
  t.strictSame(watch.fenced, ['2 silent'], 'the silence before and after the stall counts')

  const polled = new Watch()
  polled.beat()
  await polled.pass(5950)
  // A delay of 90 ms is too short to count as a pause. But the heartbeat that arrived during the delay is read before
  // the controller checks whether the session has expired.
  polled.stall(90, () => polled.beat())
  t.strictSame(polled.fenced, [])
})

test('a late timer counts as a pause of the process, and the pause applies to all timers that are due', t => {
  const clock = new TestClock(0)
  const stalls = new Stalls(clock)
  t.equal(stalls.totalMs, 0)
  clock.advance(10_000)
  t.equal(stalls.totalMs, 0, 'stalls are not measured before the start')
  const seen: number[] = []
  clock.after(1400, () => seen.push(stalls.totalMs))
  stalls.start()
  clock.after(1400, () => seen.push(stalls.totalMs))
  clock.advance(250)
  t.equal(stalls.totalMs, 0)
  clock.advance(1250)
  t.strictSame(seen, [1000, 1000], 'both timers see the stall')
  t.equal(stalls.totalMs, 1000)
  clock.advance(340)
  t.equal(stalls.totalMs, 1000, 'a small delay of a timer is not a stall')
  stalls.stop()
  clock.advance(5000)
  t.equal(stalls.totalMs, 1000)
  t.equal(clock.timerCount, 0)
  t.end()
})

test('a new registration replaces an earlier one only if the earlier broker process has certainly ended', async t => {
  const here = { host: 'b2', port: 9092 }
  const elsewhere = { host: 'b9', port: 9092 }
  const cases: [string, Caller | null | 'ended' | 'unknown', Found, Address, boolean][] = [
    ['the connection of the registered broker is open', connection(), 'refused', here, false],
    ['the registered broker runs in this process', null, 'refused', here, false],
    ['the connection has ended, and the new broker has the same address', 'ended', 'answered', here, true],
    ['the connection has ended, and the old address refuses connections', 'ended', 'refused', elsewhere, true],
    ['the connection has ended, and a broker answers at the old address', 'ended', 'answered', elsewhere, false],
    ['the connection has ended, and the old address is silent', 'ended', 'silent', elsewhere, false],
    ['no connection is known, and the new broker has the same address', 'unknown', 'answered', here, true],
    ['no connection is known, and a broker answers at the old address', 'unknown', 'answered', elsewhere, false]
  ]
  for (const [what, caller, found, newcomer, expected] of cases) {
    const watch = new Watch(caller === 'unknown' ? [2] : [])
    await watch.pass(500)
    if (caller === 'ended') {
      const line = connection()
      watch.beat(line)
      line.end()
      await watch.pass(500)
    } else if (caller !== 'unknown') watch.beat(caller)
    watch.found = found
    t.equal(await watch.sessions.isSucceeded(2, newcomer), expected, what)
  }
})

test('a silent broker is awaited, then counts as down until it is fenced, also when its session has expired', async t => {
  const watch = new Watch()
  watch.isr = [1, 2, 3]
  watch.found = 'silent'
  watch.sessions.begin([1, 2, 3])
  await watch.pass(1000)
  t.strictSame([watch.sessions.mayLeave(1), watch.sessions.mayLeave(2)], [false, false])
  t.strictSame([...watch.sessions.downBrokers()], [1, 2])
  await watch.pass(5100)
  t.strictSame([watch.sessions.isValid(3), watch.fenced], [false, []])
  t.ok(watch.sessions.mayLeave(1))
  t.strictSame([...watch.sessions.downBrokers()], [1, 2, 3])
})

test('no broker counts as down because the controller has stalled', async t => {
  const watch = new Watch()
  watch.beat()
  watch.clock.advance(5000)
  t.strictSame([...watch.sessions.downBrokers()], [])
})

test('a dead broker is fenced as soon as another in-sync replica is reachable', async t => {
  const watch = new Watch()
  watch.isr = [2, 3]
  watch.found = 'refused'
  watch.sessions.begin([2])
  watch.found = 'silent'
  watch.sessions.begin([3])
  await watch.pass(1000)
  t.strictSame(watch.fenced, [], 'broker 2 stays, because broker 3 may never return')
  watch.found = 'answered'
  watch.sessions.begin([3])
  await watch.pass(100)
  t.strictSame(watch.fenced, ['2 gone'])
})

test("the controller's own restarted broker waits for a request of another in-sync replica", async t => {
  const watch = new Watch()
  watch.isr = [1, 2]
  watch.sessions.begin([2])
  await watch.pass(200)
  t.notOk(watch.sessions.mayLeave(1), 'another process may respond at the address of broker 2')
  watch.beat()
  t.ok(watch.sessions.mayLeave(1))
})

test('brokers that all refuse connections do not wait for each other', async t => {
  const watch = new Watch()
  watch.isr = [2, 3]
  watch.found = 'refused'
  watch.sessions.begin([2, 3])
  await watch.pass(100)
  t.strictSame(watch.fenced, ['3 gone', '2 gone'])
})
