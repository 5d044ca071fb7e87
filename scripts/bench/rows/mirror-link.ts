// The bytes that a mirror sends over the link to its source, which a hosted service bills.
import { setTimeout as pause } from 'node:timers/promises'
import { batchOf } from '../client/request.ts'
import { Relay } from '../subjects/relay.ts'
import type { LifeScene, Outcome, Row } from '../workload.ts'
import { outcomeOf } from './lives.ts'
import {
  append,
  BATCHES,
  type Broker,
  type Copier,
  launchBroker,
  mirrorOf,
  PARTITIONS,
  TOPIC,
  untilCopied
} from './mirror.ts'
import { in64k } from './produce.ts'

const TOPICS = 250
const ROUND_TRIP_MS = 80
const SETTLE_MS = 15_000
/** The largest questions come once a minute, so this holds two of each. */
const IDLE_MS = 120_000
const DAY_MS = 86_400_000

interface Link {
  readonly source: Broker
  readonly relay: Relay
  readonly mirror: Copier
}

type Figures = Record<string, number>

async function idle({ relay }: Link): Promise<Figures> {
  await pause(SETTLE_MS)
  relay.bytes = 0
  await pause(IDLE_MS)
  return { megabytesPerDay: (relay.bytes / 1e6) * (DAY_MS / IDLE_MS) }
}

async function backlog({ source, relay, mirror }: Link): Promise<Figures> {
  const batch = batchOf(in64k)
  await mirror.hold(true)
  await append(source, batch, BATCHES)
  const startedMs = performance.now()
  relay.bytes = 0
  await mirror.hold(false)
  await untilCopied(mirror, (BATCHES + 1) * in64k.recordsPerBatch)
  const bytes = BATCHES * PARTITIONS.length * batch.length
  return {
    linkPercent: (100 * relay.bytes) / bytes,
    copiedMegabytesPerSecond: bytes / 1000 / (performance.now() - startedMs)
  }
}

async function live(scene: LifeScene, topics: number, measure: (link: Link) => Promise<Figures>): Promise<Outcome> {
  const startedMs = performance.now()
  const ends: (() => Promise<void>)[] = []
  try {
    const source = await launchBroker(scene, ends)
    // Their copies are created in the order of the names, so TOPIC comes last.
    const others = Array.from({ length: topics - 1 }, (_, at) => `application.events.${at}`)
    await source.admin.createTopics([...others, TOPIC], PARTITIONS.length)
    await append(source, batchOf(in64k), 1)
    const relay = await Relay.start(source.port)
    ends.push(async () => relay.close())
    relay.roundTripMs = ROUND_TRIP_MS
    const mirror = await mirrorOf({ ...source, port: relay.address.port }, await launchBroker(scene, ends))
    await untilCopied(mirror, in64k.recordsPerBatch)
    return outcomeOf(startedMs, await measure({ source, relay, mirror }))
  } finally {
    for (const end of ends.reverse()) await end()
  }
}

const COMMON = { group: 'mirror-link', durability: 'default', unit: 'bytes', mostRounds: 1 } as const

export const MIRROR_LINK: readonly Row[] = [
  {
    ...COMMON,
    name: 'mirror-idle',
    what: 'the traffic of a mirror of 1,000 idle partitions in 250 topics',
    shows: [{ name: 'megabytesPerDay', unit: 'MB a day' }],
    live: scene => live(scene, TOPICS, idle)
  },
  {
    ...COMMON,
    name: 'mirror-far',
    what: 'a mirror copies a backlog over a round trip of 80 ms',
    shows: [
      { name: 'linkPercent', unit: '% of the backlog on the link' },
      { name: 'copiedMegabytesPerSecond', unit: 'MB/s' }
    ],
    live: scene => live(scene, 1, backlog)
  }
]
