// Replays a recorded conversation with Apache Kafka 4.3.1 about groups; every response must be the same. Each line of
// test/golden/group-answers.jsonl is a request with Kafka's response. If Kafka did not respond at once, a later line
// has the response. Bytes are written as `b:` and hex, member ids as name#n (n: the order in which they appeared),
// topic ids as `id:name`. Lists are compared without their order, because Kafka's order comes from a hash table. moldau
// deliberately differs from Kafka in two points. Without an error, FindCoordinator returns no errorMessage (Kafka:
// "NONE"). A refused JoinGroup does not create an empty group (Kafka creates one).
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { type Connection, connect } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { Api } from '../../../protocol/schema.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const APIS = new Map<string, Api>(
  [
    joinGroup,
    syncGroup,
    heartbeat,
    leaveGroup,
    offsetCommit,
    offsetFetch,
    offsetDelete,
    describeGroups,
    listGroups,
    deleteGroups
  ].map(api => [api.name, api as unknown as Api])
)
const MEMBER_ID = /[\w.]*-[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g

/** Response fields that are not compared. Only moldau has the fields `history`, `verdict`, `isIdle` and `metadataVersion`. */
const LEFT_OUT = ['throttleTimeMs', 'history', 'verdict', 'isIdle', 'metadataVersion']

type Json = null | boolean | number | string | Json[] | { [key: string]: Json }

interface Line {
  readonly about?: string
  readonly connection: number
  readonly api: string
  readonly version: number
  readonly request: Json
  readonly response?: Json
  readonly parked?: number
  readonly until?: { readonly groupId: string; readonly groupState: string }
  readonly answer?: number
}

/** Apache Kafka 4.4.0, which was recorded, has a bug that shows the previous assignments during a rebalance. */
function withoutOldAssignments(_key: string, value: { groupState?: string; members?: object[] } | null): unknown {
  if (!value?.members || !value.groupState?.endsWith('Rebalance')) return value
  return { ...value, members: value.members.map(each => ({ ...each, memberAssignment: 'b:' })) }
}

/** Maps generated ids to the names that stand for them in the file. */
class Names {
  readonly #labels = new Map<string, string>()
  readonly #ids = new Map<string, string>()

  add(id: string, label: string): void {
    this.#labels.set(id, label)
    this.#ids.set(label, id)
  }

  /** Converts a value to the form that it has in the file. Lists are sorted. */
  shown(value: unknown): Json {
    if (Buffer.isBuffer(value)) return `b:${value.toString('hex')}`
    if (Array.isArray(value))
      return value.map(each => this.shown(each)).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
    if (typeof value === 'string') return this.#labels.get(value) ?? value.replace(MEMBER_ID, id => this.#labelOf(id))
    if (value === null || typeof value !== 'object') return value as Json
    const fields = Object.entries(value).filter(([key]) => !LEFT_OUT.includes(key))
    return Object.fromEntries(fields.map(([key, each]) => [key, this.shown(each)]))
  }

  meant(value: Json): unknown {
    if (Array.isArray(value)) return value.map(each => this.meant(each))
    if (typeof value === 'string')
      return value.startsWith('b:') ? Buffer.from(value.slice(2), 'hex') : (this.#ids.get(value) ?? value)
    if (value === null || typeof value !== 'object') return value
    return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, this.meant(each)]))
  }

  #labelOf(id: string): string {
    const known = this.#labels.get(id)
    if (known) return known
    const members = [...this.#labels.values()].filter(each => each.includes('#')).length
    this.add(id, `${id.split('-')[0]}#${members + 1}`)
    return this.shown(id) as string
  }
}

class Conversation {
  readonly #world: TestBroker
  readonly #names = new Names()
  readonly #connections: Connection[] = []
  readonly #parked = new Map<number, Promise<unknown>>()

  constructor(world: TestBroker) {
    this.#world = world
  }

  async begin(): Promise<void> {
    for (const [name, partitions] of [
      ['t', 2],
      ['u', 1]
    ] as const) {
      const { topicId } = await this.#world.create(name, {}, partitions)
      this.#names.add(topicId, `id:${name}`)
    }
    const client = await this.#world.client()
    await this.#world.passing(client.send(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] }))
    // That response waits only for the partition of its group. These names fall on all three partitions.
    await eventually(
      () => this.#world.passing(client.send(describeGroups, 0, { groups: ['a', 'b', 'c'] })),
      ({ groups }) => groups.every(each => each.errorCode === ErrorCode.NONE)
    )
  }

  /** Sends a request and returns the response. If Kafka did not respond to this request at once, returns undefined, and
   *  a later line of the file has the response. */
  async hold(line: Line): Promise<Json | undefined> {
    if (line.answer !== undefined)
      return this.#names.shown(await this.#world.passing(this.#parked.get(line.answer) ?? Promise.resolve(null)))
    const connection = await this.#connection(line.connection)
    const api = APIS.get(line.api)
    if (!api) throw new Error(`no API ${line.api}`)
    const response = connection.send(api, line.version, this.#names.meant(line.request) as object)
    if (line.parked === undefined) return this.#names.shown(await this.#world.passing(response))
    this.#parked.set(line.parked, response)
    if (line.until) await this.#untilGroup(line.until.groupId, line.until.groupState)
    return undefined
  }

  sameOrder(value: Json): Json {
    return this.#names.shown(value)
  }

  close(): Promise<unknown> {
    return Promise.all(this.#connections.map(each => each?.close()))
  }

  async #untilGroup(groupId: string, groupState: string): Promise<void> {
    const client = await this.#world.client()
    await until(async () => {
      const { groups } = await client.send(describeGroups, 5, { groups: [groupId] })
      return groups[0]?.groupState === groupState
    }, `${groupId} is ${groupState}`)
  }

  async #connection(index: number): Promise<Connection> {
    this.#connections[index] ??= await connect('127.0.0.1', this.#world.broker.listeners[0]?.port ?? 0, {
      clientId: 'raw'
    })
    return this.#connections[index]
  }
}

test("the broker's responses to group requests equal the recorded responses of Apache Kafka", async t => {
  const world = await worldOf(
    t,
    'group.initial.rebalance.delay.ms=0',
    'group.min.session.timeout.ms=1000',
    'group.max.size=4',
    // The simulated clock may advance faster than the disk works. With the default timeout, commits could fail.
    'offsets.commit.timeout.ms=100000000',
    'offsets.topic.num.partitions=3'
  )
  const conversation = new Conversation(world)
  await conversation.begin()
  const lines = readFileSync('test/golden/group-answers.jsonl', 'utf8').trim().split('\n')
  let about = ''
  for (const [i, text] of lines.entries()) {
    const line: Line = JSON.parse(text, withoutOldAssignments)
    about = line.about ?? about
    if (line.about !== undefined) continue
    const response = await conversation.hold(line)
    if (response === undefined || line.response === undefined) continue
    t.strictSame(
      response,
      conversation.sameOrder(line.response),
      `${about}, line ${i + 1}: ${line.api ?? 'the response'} ${line.version ?? ''}`
    )
  }
  await conversation.close()
})

test('FindCoordinator returns a usable coordinator while __consumer_offsets is being created', async t => {
  const world = await worldOf(t, 'offsets.topic.num.partitions=20')
  const clients = await Promise.all(Array.from({ length: 8 }, () => world.connect()))
  const answers = await Promise.all(
    clients.map(async (client, i) => {
      // Each request waits for a different number of turns of the event loop. So the requests arrive at different
      // stages of the creation of the topic.
      for (let turn = 0; turn < i * 3; turn++) await new Promise(resolve => setImmediate(resolve))
      const { coordinators } = await client.send(findCoordinator, 4, { coordinatorKeys: [`group-${i}`] })
      const found = coordinators[0]?.errorCode
      if (found !== ErrorCode.NONE) return found
      const { groups } = await client.send(offsetFetch, 8, { groups: [{ groupId: `group-${i}`, topics: null }] })
      return groups[0]?.errorCode
    })
  )
  const mayBe: (number | undefined)[] = [ErrorCode.NONE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]
  for (const answer of answers) t.ok(mayBe.includes(answer), `error code ${answer}`)
})
