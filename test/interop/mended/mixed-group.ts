// Rolling deploys under load change the client or the protocol of a group's members, and revert the change. The suite runs
// on the tested broker, and then on Apache Kafka.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import stock, {
  type Consumer,
  type ConsumerGroupJoinEvent,
  type EachBatchPayload,
  type EachMessagePayload,
  type Producer
} from 'kafkajs'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import { type Checks, type Suite, type Target, until } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { missing } from '../groups/group-members.ts'
import { noTools } from '../java/tools.ts'
import { checkOtherClients, OTHER_CLIENTS } from './other-clients.ts'

const SETTINGS = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'group.consumer.heartbeat.interval.ms': '500',
  'group.consumer.min.heartbeat.interval.ms': '500'
}
const PARTITIONS = [0, 1, 2, 3, 4, 5]
const MEMBERS = 3
const RECORDS_PER_BATCH = 4
const SEND_INTERVAL_MS = 40
const LIMIT_MS = 90_000

/** All but `stock` use `moldau/kafkajs`. The last two use the consumer protocol. */
type Kind = 'stock' | 'classic' | 'consumer' | 'transactional'
type Scenario = (group: Group) => Promise<void>

const isClassic = (kind: Kind): boolean => kind === 'stock' || kind === 'classic'

interface Member {
  readonly name: string
  readonly kind: Kind
  readonly consumer: Consumer
  /** Undefined during a classic rebalance, and after the member has left. */
  joined?: ConsumerGroupJoinEvent['payload'] | undefined
}

class Group {
  readonly members: Member[] = []
  readonly producers: Producer[] = []
  readonly violations: string[] = []
  /** The number of records of each partition that were handled. */
  readonly handled = PARTITIONS.map(() => 0)
  /** The kinds that have led the group while it had members of both kinds. */
  readonly leaders = new Set<Kind>()
  readonly #running = new Map<number, Member>()
  readonly #config: stock.KafkaConfig
  /** Also the id of the group. */
  readonly #topic: string
  #started = 0

  constructor(config: stock.KafkaConfig, topic: string) {
    this.#config = config
    this.#topic = topic
  }

  async add(kind: Kind, identity: { groupInstanceId?: string } = {}): Promise<void> {
    const options = {
      groupId: this.#topic,
      groupProtocol: isClassic(kind) ? 'classic' : 'consumer',
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100,
      ...identity
    } as const
    // Consumers of one stock instance share their offsets, and one that gets no partitions deletes those of the others.
    const kafka = kind === 'stock' ? new stock.Kafka(this.#config) : new Kafka(this.#config)
    const consumer = kafka.consumer(options)
    const member: Member = { name: `${kind}-${this.#started++}`, kind, consumer }
    this.members.push(member)
    consumer.on('consumer.group_join', ({ payload }) => {
      member.joined = payload
    })
    for (const event of ['consumer.rebalancing', 'consumer.stop'] as const) {
      consumer.on(event, () => {
        if (isClassic(kind) || event === 'consumer.stop') member.joined = undefined
      })
    }
    consumer.on('consumer.crash', ({ payload }) => this.violations.push(`${member.name} crashed: ${payload.error}`))
    await consumer.connect()
    await consumer.subscribe({ topic: this.#topic, fromBeginning: true })
    if (kind === 'transactional') await this.#runInTransactions(member)
    else
      await consumer.run({ partitionsConsumedConcurrently: 2, eachMessage: payload => this.#handle(member, payload) })
    await this.#settle()
  }

  async remove(member: Member): Promise<void> {
    await member.consumer.disconnect()
    this.members.splice(this.members.indexOf(member), 1)
    await this.#settle()
  }

  async restartOldest(groupInstanceId: string): Promise<void> {
    const old = this.members[0]!
    const partitions = this.#partitionsOf(old)
    const others = this.members.slice(1).map(each => each.joined)
    await old.consumer.disconnect()
    this.members.shift()
    await this.add(old.kind, { groupInstanceId })
    assert.deepEqual(this.#partitionsOf(this.members.at(-1)!).toSorted(), partitions.toSorted())
    assert.ok(
      others.every((joined, index) => joined === this.members[index]!.joined),
      'no other member has rejoined'
    )
  }

  /** Only the transactions commit offsets, so the next owner repeats records if they fail to. */
  async #runInTransactions(member: Member): Promise<void> {
    const topic = this.#topic
    const producer = new Kafka(this.#config).producer({ transactionalId: `${topic}-${member.name}` })
    this.producers.push(producer)
    await producer.connect()
    const eachBatch = async ({ batch: { partition, messages } }: EachBatchPayload) => {
      const transaction = await producer.transaction()
      for (const message of messages) await this.#handle(member, { partition, message })
      const offset = String(Number(messages.at(-1)!.offset) + 1)
      await transaction.sendOffsets({
        consumerGroupId: topic,
        topics: [{ topic, partitions: [{ partition, offset }] }]
      })
      await transaction.commit()
    }
    await member.consumer.run({ autoCommit: false, eachBatch })
  }

  #partitionsOf({ joined }: Member): number[] {
    return joined?.memberAssignment[this.#topic] ?? []
  }

  /** Waits until the partitions are spread evenly, and the only owner of each has handled records. */
  async #settle(): Promise<void> {
    await this.until('each partition has one owner', () => {
      const assigned = this.members.flatMap(each => this.#partitionsOf(each))
      const counts = this.members.map(each => this.#partitionsOf(each).length)
      return Math.max(...counts) - Math.min(...counts) <= 1 && assigned.sort().join() === PARTITIONS.join()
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
  async #handle(
    member: Member,
    { partition, message }: Pick<EachMessagePayload, 'partition' | 'message'>
  ): Promise<void> {
    const number = Number(String(message.value))
    const report = (what: string) =>
      this.violations.push(`${member.name} got record ${number} of partition ${partition} ${what}`)
    // A member of the consumer protocol hands partitions over before it emits STOP.
    const known = this.members.filter(each => each === member || isClassic(each.kind))
    const owners = known.filter(each => this.#partitionsOf(each).includes(partition)).map(each => each.name)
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
async function deployAndRevert(group: Group, from: Kind, to: Kind): Promise<void> {
  for (let count = 0; count < MEMBERS; count++) await group.add(from)
  for (const kind of [to, from]) {
    const leaderLast = group.members.toSorted((a, b) => Number(a.joined?.isLeader) - Number(b.joined?.isLeader))
    for (const old of leaderLast) {
      await group.add(kind)
      await group.remove(old)
    }
  }
}

async function restartStaticMembers(group: Group, kind: Kind): Promise<void> {
  const ids = ['a', 'b', 'c']
  for (const groupInstanceId of ids) await group.add(kind, { groupInstanceId })
  for (const id of ids) await group.restartOldest(id)
}

const SCENARIOS: Record<string, Scenario> = {
  'from stock kafkajs to the classic protocol and back': async group => {
    await deployAndRevert(group, 'stock', 'classic')
    assert.deepEqual([...group.leaders], ['stock', 'classic'])
  },
  'from stock kafkajs to the consumer protocol and back': group => deployAndRevert(group, 'stock', 'consumer'),
  'from the classic to the consumer protocol and back': group => deployAndRevert(group, 'classic', 'consumer'),
  'to transactions and back': group => deployAndRevert(group, 'consumer', 'transactional'),
  'static members restart in the classic protocol': group => restartStaticMembers(group, 'classic'),
  'static members restart in the consumer protocol': group => restartStaticMembers(group, 'consumer')
}

async function checkDeploys(bootstrap: string, topic: string, scenario: Scenario): Promise<void> {
  const config = { brokers: bootstrap.split(','), logLevel: stock.logLevel.NOTHING, connectionTimeout: LIMIT_MS }
  const kafka = new Kafka(config)
  const admin = kafka.admin()
  const producer = kafka.producer({ idempotent: true })
  const group = new Group(config, topic)
  const load = new AbortController()
  try {
    await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS.length }], waitForLeaders: false })
    // Stock kafkajs crashes if it joins while the coordinator is loading.
    await admin.fetchOffsets({ groupId: topic })
    await producer.connect()
    const deploys = scenario(group).finally(() => load.abort())
    const [sent] = await Promise.all([produce(producer, topic, load.signal), deploys])
    await group.until('all records are handled', () => group.handled.every(count => count === sent))
  } finally {
    await Promise.all([admin, producer, ...group.members.map(each => each.consumer)].map(each => each.disconnect()))
    await Promise.all(group.producers.map(each => each.disconnect()))
  }
}

async function checkOn(target: Target, checks: Checks): Promise<void> {
  const { kind, bootstrap, tag } = target
  const options = { limitMs: 3 * LIMIT_MS }
  for (const [index, [title, scenario]] of Object.entries(SCENARIOS).entries()) {
    await checks.check(
      `${kind}: ${title}`,
      () => checkDeploys(bootstrap, `mixed-group-${tag}-${index}`, scenario),
      options
    )
  }
  for (const [title, groups] of Object.entries(OTHER_CLIENTS)) {
    const reasons = await Promise.all(groups.map(each => missing(each, target)))
    const reason = reasons.find(each => each !== null)
    if (reason !== undefined) checks.skip(`${kind}: ${title}`, reason)
    else await checks.check(`${kind}: ${title}`, () => checkOtherClients(target, groups), options)
  }
}

export const mixedGroup: Suite = {
  name: 'mixed-group',
  settings: SETTINGS,
  async run(target, checks) {
    await checkOn(target, checks)
    const titles = Object.keys({ ...SCENARIOS, ...OTHER_CLIENTS })
    if (target.kind !== 'moldau' || !titles.some(title => checks.wants(`kafka: ${title}`))) return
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
