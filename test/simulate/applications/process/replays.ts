// One call of `kafka.replay()`, and the comparison of what it yields with the acknowledged records.
import type * as Client from '../../../../clients/kafkajs/types.ts'
import { type Acknowledged, keyOf } from '../checks/ledger.ts'
import { type CallStep, type Options, TOPICS } from '../plan/plan.ts'
import { numberOr, retriesMsOf } from '../plan/times.ts'
import type { Instance } from './instance.ts'
import { withWrongValue } from './option-values.ts'
import { nameOf } from './values.ts'

const RECENT_MS = 20_000
const FOLLOW_MS = 20_000
const STALL_MS = 75_000

export async function replay(instance: Instance, { n = 0, options: given = {}, wrong }: CallStep): Promise<void> {
  const { machine, site, stopping } = instance
  const topic = TOPICS[n % 2 === 0 ? 0 : n % TOPICS.length]!
  const startedMs = site.nowMs
  const expected = site.ledger.recordsOf(topic).filter(record => isExpected(instance, record, given))
  const following = new AbortController()
  const signal = AbortSignal.any([stopping.signal, following.signal])
  const options = optionsFor(instance, topic, given)
  const hasOpenTransaction = site.placesOf(topic).some(place => {
    const leader = site.leaderOf(place)
    return leader === undefined || leader.lastStableOffset < leader.highWatermark
  })
  const seen = new Seen(instance, given)
  const mayFail = (): boolean =>
    signal.aborted ||
    wrong !== undefined ||
    hasOpenTransaction ||
    topic === TOPICS[2] ||
    'from' in given ||
    'to' in given ||
    Boolean(given.follow && given.stallTimeout)
  const lookupsMs = () => (machine.isCalmSince(startedMs) ? 0 : instance.retriesMs('replay', startedMs))
  const limitMs = () =>
    given.follow || wrong !== undefined
      ? Number.POSITIVE_INFINITY
      : numberOr(given.stallTimeout, STALL_MS) + lookupsMs()
  if (given.follow || wrong !== undefined) void machine.wait(FOLLOW_MS).then(() => following.abort())
  machine.clientCount++
  // A replay that is continued reads some records twice.
  machine.transfer.add(2 * site.storedBytes)
  const deadlineMs = numberOr(given.stallTimeout, STALL_MS)
  const retriesMs = retriesMsOf(instance.service, 'replay')
  const expectation = { mayFail, limitMs, retriesMs, deadlineMs, progressMs: () => seen.progressMs }
  await machine.call(`replay of ${topic}`, expectation, async () => {
    const [first] = wrong === undefined ? [options] : withWrongValue([options], n, wrong)
    const position = await seen.read(
      instance.kafka.replay({ ...first, signal }),
      n % 3 === 0 ? n : Number.POSITIVE_INFINITY
    )
    if (position)
      await seen.read(instance.kafka.replay({ ...first, signal, from: JSON.parse(JSON.stringify(position)) }))
  })
  if (wrong !== undefined || machine.isDead || !site.ledger.isSameSince(topic, startedMs)) return
  const startOf = (record: Acknowledged): number => site.leaderOf(record)?.logStartOffset ?? Number.POSITIVE_INFINITY
  const missing = expected.find(each => !seen.values.has(each.value) && each.offset >= startOf(each))
  if (missing !== undefined) site.fail('replay-whole', `a replay of ${machine.name} has ended without ${missing.value}`)
  if (seen.complaint !== undefined) site.fail('replay-whole', `a replay of ${machine.name} ${seen.complaint}`)
}

function optionsFor({ machine }: Instance, topic: string, { topics, ...given }: Options): Client.ReplayOptions {
  const nowMs = machine.host.clock.nowMs()
  return {
    ...(topics ? { topics: [topic] } : { topic }),
    ...given,
    ...(given.from === 'recently' ? { from: new Date(nowMs - RECENT_MS) } : {}),
    ...(given.to === 'now' ? { to: new Date(nowMs + 1) } : {})
  }
}

function isExpected({ site }: Instance, record: Acknowledged, given: Options): boolean {
  if (given.from === 'recently' && record.sentMs < site.nowMs - RECENT_MS + 1) return false
  if (given.openTransactions === 'stop' && record.offset >= (site.leaderOf(record)?.lastStableOffset ?? 0)) return false
  return isInRange(record.partition, record.offset, given)
}

function isInRange(partition: number, offset: number, { partitions, from, to }: Options): boolean {
  if (Array.isArray(partitions) && !partitions.includes(partition)) return false
  return offset >= numberOr(from, 0) && offset < numberOr(to, Number.POSITIVE_INFINITY)
}

class Seen {
  readonly values = new Set<string>()
  progressMs = 0
  complaint: string | undefined
  readonly #instance: Instance
  readonly #given: Options
  readonly #offsets = new Map<string, number>()

  constructor(instance: Instance, given: Options) {
    this.#instance = instance
    this.#given = given
  }

  /** Resolves with the position if it has stopped after `most` messages. */
  async read(replay: Client.Replay<Client.ReplayMessage | Client.ReplayBatch>, most = Number.POSITIVE_INFINITY) {
    for await (const item of replay) {
      for (const message of 'messages' in item ? item.messages : [item.message]) this.#note(item, message)
      if (replay.progress.messages > most) return replay.position
    }
    return undefined
  }

  #note(place: { topic: string; partition: number }, message: Client.KafkaMessage): void {
    const { site } = this.#instance
    const offset = Number(message.offset)
    const value = nameOf(message.value)
    if (offset <= (this.#offsets.get(keyOf(place)) ?? -1)) this.complaint ??= `has gone back to ${value}`
    if (!isInRange(place.partition, offset, this.#given)) this.complaint ??= `has left its range for ${value}`
    if (site.ledger.uncommitted.has(value)) this.complaint ??= `has yielded the uncommitted ${value}`
    this.#offsets.set(keyOf(place), offset)
    this.values.add(value)
    this.progressMs = site.nowMs
  }
}
