// The topics and groups of a run with disasters, and what must hold between them in every snapshot.
import { type Contents, type TextRecord, tableOf } from '../checkers/snapshots/contents.ts'
import { demand, type Invariant } from '../world/violation.ts'

const TIERED = { 'remote.storage.enable': true, 'local.retention.bytes': 1500 }
const UNCLEAN = { 'unclean.leader.election.enable': true, 'min.insync.replicas': 1 }
const KEYS = 23

export const TOPIC_SETTINGS = {
  orders: {},
  'plain-copy': {},
  'tiered-copy': TIERED,
  table: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0.01, 'delete.retention.ms': 5000 },
  notices: {},
  trimmed: {},
  expiring: { ...TIERED, 'local.retention.bytes': 0, 'retention.bytes': 1000, 'internal.segment.bytes': 500 },
  'plain-single': UNCLEAN,
  'tiered-single': { ...TIERED, ...UNCLEAN }
} as const

export type Topic = keyof typeof TOPIC_SETTINGS
export const TOPICS = Object.keys(TOPIC_SETTINGS) as Topic[]
/** The group `copier` writes each order to these exactly once. `notifier` writes it to `notices` at least once. */
export const COPIES: readonly Topic[] = ['plain-copy', 'tiered-copy', 'table']
export const GROUPS = ['copier', 'notifier'] as const
export type Group = (typeof GROUPS)[number]
/** They have one replica. */
export const SINGLES: readonly Topic[] = ['plain-single', 'tiered-single']
export const SHORTENED: readonly Topic[] = ['trimmed', 'expiring']

export function outputOf(topic: Topic, { offset, value }: TextRecord): Omit<TextRecord, 'offset'> {
  if (topic !== 'table') return { key: String(offset), value }
  return { key: String(offset % KEYS), value: offset % 3 === 0 ? null : value }
}

export function checkConsistent(contents: Contents): void {
  const { key } = contents.snapshot
  const doneBy = (group: Group): TextRecord[] => {
    const offset = contents.offsetOf(group)
    const done = contents.recordsOf('orders').filter(each => each.offset < offset)
    demand(done.length === offset, 'cut-consistent', () => `${key}: ${group} is at ${offset} of ${done.length} orders`)
    return done
  }
  for (const topic of COPIES) {
    const shown = topic === 'table' ? tableOf : linesOf
    const expected = shown(doneBy('copier').map(each => outputOf(topic, each)))
    checkEqual('cut-consistent', `${key}: ${topic}`, shown(contents.recordsOf(topic)), expected)
  }
  const notices = new Set(contents.recordsOf('notices').map(each => each.value))
  const skipped = doneBy('notifier').find(each => !notices.has(each.value))
  demand(!skipped, 'cut-consistent', () => `${key}: notifier has passed order ${skipped!.offset}, which has no notice`)
}

export function checkRestored(contents: Contents, topic: Topic, read: readonly TextRecord[]): void {
  const shown = (all: readonly TextRecord[]) =>
    topic === 'table' ? tableOf(all) : all.map(each => JSON.stringify(each))
  checkEqual('cut-restorable', `${topic} from ${contents.snapshot.key}`, shown(read), shown(contents.recordsOf(topic)))
}

function linesOf(records: readonly Omit<TextRecord, 'offset'>[]): string[] {
  return records.map(each => `${each.key}=${each.value}`)
}

function checkEqual(invariant: Invariant, name: string, found: readonly string[], expected: readonly string[]): void {
  const at = (found.length > expected.length ? found : expected).findIndex((_, at) => found[at] !== expected[at])
  demand(at < 0, invariant, () => `${name} has ${found[at] ?? 'nothing'} in place of ${expected[at] ?? 'nothing'}`)
}
