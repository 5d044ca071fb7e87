// A rolling deploy under load replaces the stock kafkajs members of a group with those of `moldau/kafkajs`, and a second
// one reverts it. The suite runs on the tested broker, and then on Apache Kafka.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import stock, { type Consumer, type ConsumerGroupJoinEvent, type EachMessagePayload, type Producer } from 'kafkajs'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import { type Checks, type Suite, type Target, until } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'

const SETTINGS = { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' }
const PARTITIONS = [0, 1, 2, 3, 4, 5]
const MEMBERS = 3
const RECORDS_PER_BATCH = 4
const SEND_INTERVAL_MS = 40
const LIMIT_MS = 90_000

type Kind = 'stock' | 'moldau'

interface Member {
  readonly name: string
  readonly kind: Kind
  readonly consumer: Consumer
  /** Undefined during a rebalance, and after the member has left. */
  joined?: ConsumerGroupJoinEvent['payload'] | undefined
}

class Group {
  readonly members: Member[] = []
  readonly violations: string[] = []
  /** The number of records of each partition that were handled. */
  readonly handled = PARTITIONS.map(() => 0)
  /** The kinds that have led the group while it had members of both kinds. */
  readonly leaders = new Set<Kind>()
  readonly #running = new Map<number, Member>()
  readonly #clients: Record<Kind, stock.Kafka>
  /** Also the id of the group. */
  readonly #topic: string
  #started = 0

  constructor(clients: Record<Kind, stock.Kafka>, topic: string) {
    this.#clients = clients
    this.#topic = topic
  }

  async add(kind: Kind): Promise<void> {
    const consumer = this.#clients[kind].consumer({
      groupId: this.#topic,
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100
    })
    const member: Member = { name: `${kind}-${this.#started++}`, kind, consumer }
    this.members.push(member)
    consumer.on('consumer.group_join', ({ payload }) => {
      member.joined = payload
    })
    for (const event of ['consumer.rebalancing', 'consumer.stop'] as const) {
      consumer.on(event, () => {
        member.joined = undefined
      })
    }
    consumer.on('consumer.crash', ({ payload }) => this.violations.push(`${member.name} crashed: ${payload.error}`))
    await consumer.connect()
    await consumer.subscribe({ topic: this.#topic, fromBeginning: true })
    await consumer.run({ partitionsConsumedConcurrently: 2, eachMessage: payload => this.#handle(member, payload) })
    await this.#settle()
  }

  async remove(member: Member): Promise<void> {
    await member.consumer.disconnect()
    this.members.splice(this.members.indexOf(member), 1)
    await this.#settle()
  }

  #partitionsOf({ joined }: Member): number[] {
    return joined?.memberAssignment[this.#topic] ?? []
  }

  /** Waits until each partition is assigned exactly once, and its owner has handled records. */
  async #settle(): Promise<void> {
    await this.until('each partition has one owner', () => {
      const assigned = this.members.flatMap(each => this.#partitionsOf(each))
      return assigned.sort().join() === PARTITIONS.join()
    })
    const before = [...this.handled]
    await this.until('each partition advances', () => this.handled.every((count, index) => count > before[index]!))
    const leader = this.members.find(each => each.joined?.isLeader)
    if (leader && this.members.some(each => each.kind !== leader.kind)) this.leaders.add(leader.kind)
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    await until(what, LIMIT_MS, () => {
      assert.deepEqual(this.violations, [])
      return holds() || undefined
    })
  }

  /** Members commit before they give up a partition, so not even a repeated record is accepted. */
  async #handle(member: Member, { partition, message }: EachMessagePayload): Promise<void> {
    const number = Number(String(message.value))
    const report = (what: string) =>
      this.violations.push(`${member.name} got record ${number} of partition ${partition} ${what}`)
    const owners = this.members.filter(each => this.#partitionsOf(each).includes(partition)).map(each => each.name)
    if (owners.join() !== member.name) report(`whose owners are [${owners}]`)
    if (this.#running.has(partition)) report(`during a handler of ${this.#running.get(partition)!.name}`)
    if (number !== this.handled[partition]) report(`instead of ${this.handled[partition]}`)
    this.handled[partition] = number + 1
    this.#running.set(partition, member)
    // Handlers take time, so that rebalances begin in the middle of batches.
    await (number % 2 === 0 ? pause(5) : nextTurn())
    this.#running.delete(partition)
  }
}

/** Returns the number of records that each partition has got. Their values count from 0. */
async function produce(producer: Producer, topic: string, signal: AbortSignal): Promise<number> {
  let sent = 0
  while (!signal.aborted) {
    const values = Array.from({ length: RECORDS_PER_BATCH }, () => String(sent++))
    await producer.send({
      topic,
      messages: PARTITIONS.flatMap(partition => values.map(value => ({ partition, value })))
    })
    await pause(SEND_INTERVAL_MS)
  }
  return sent
}

/** The leader is replaced last, so that each kind leads every mix of members. */
async function deployAndRevert(group: Group): Promise<void> {
  for (let count = 0; count < MEMBERS; count++) await group.add('stock')
  for (const kind of ['moldau', 'stock'] as const) {
    const leaderLast = group.members.toSorted((a, b) => Number(a.joined?.isLeader) - Number(b.joined?.isLeader))
    for (const old of leaderLast) {
      await group.add(kind)
      await group.remove(old)
    }
  }
}

async function checkDeploys(bootstrap: string, topic: string): Promise<void> {
  const config = { brokers: bootstrap.split(','), logLevel: stock.logLevel.NOTHING, connectionTimeout: LIMIT_MS }
  const clients = { stock: new stock.Kafka(config), moldau: new Kafka(config) }
  const admin = clients.moldau.admin()
  const producer = clients.moldau.producer({ idempotent: true })
  const group = new Group(clients, topic)
  const load = new AbortController()
  try {
    await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS.length }], waitForLeaders: false })
    await producer.connect()
    const deploys = deployAndRevert(group).finally(() => load.abort())
    const [sent] = await Promise.all([produce(producer, topic, load.signal), deploys])
    await group.until('all records are handled', () => group.handled.every(count => count === sent))
    assert.deepEqual([...group.leaders], ['stock', 'moldau'])
  } finally {
    await Promise.all([admin, producer, ...group.members.map(each => each.consumer)].map(each => each.disconnect()))
  }
}

function checkOn({ kind, bootstrap, tag }: Target, checks: Checks): Promise<boolean> {
  return checks.check(titleFor(kind), () => checkDeploys(bootstrap, `mixed-group-${tag}`), { limitMs: 3 * LIMIT_MS })
}

const titleFor = (kind: Target['kind']): string => `${kind}: two rolling deploys handle each record once and in order`

export const mixedGroup: Suite = {
  name: 'mixed-group',
  settings: SETTINGS,
  async run(target, checks) {
    await checkOn(target, checks)
    if (target.kind !== 'moldau' || !checks.wants(titleFor('kafka'))) return
    if (target.tools === undefined) return checks.skip('kafka', noTools)
    const which = { kind: 'kafka', program: target.tools.program } as const
    const kafka = await startBroker(which, join(target.scratch, 'kafka'), SETTINGS, target.nodes.length)
    try {
      await checkOn({ ...target, ...kafka, kind: 'kafka' }, checks)
    } finally {
      await kafka.stop()
    }
  }
}
