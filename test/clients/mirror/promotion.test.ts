// The promotion against scripted brokers with a simulated clock: what it waits for, and when it opens the topics.
import { test } from 'tap'
import { type PromotionOptions, promote } from '../../../clients/operations/mirror/promotion.ts'
import type { MirrorCluster } from '../../../clients/operations/mirror/requests.ts'
import type { BrokerMirrors, MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { shows } from '../../harness/shows.ts'
import { type Changes, GROUP_ROUND, MIRROR, PAUSED, ROUND, reportOf, stopped } from './reports.ts'

/** What a broker reports before the promotion. It may throw. */
type Script = (nodeId: number, nowMs: number, request: MirrorRequest) => Changes

const OPENING_MS = 500

class Brokers implements MirrorCluster {
  readonly waits = new Set<string>()
  readonly actions = new Set<string>()
  promotedMs = -1
  live = [1, 2]
  readonly #script: Script
  #nowMs = 0

  constructor(script: Script = () => ({})) {
    this.#script = script
  }

  nowMs = (): number => this.#nowMs
  liveBrokers = async (): Promise<number[]> => this.live

  async sleep(ms: number): Promise<void> {
    this.#nowMs += ms
  }

  async ask(nodeId: number, request: MirrorRequest): Promise<BrokerMirrors> {
    this.actions.add(request.action)
    const changes = this.#script(nodeId, this.#nowMs, request)
    if (request.action === 'promote') this.promotedMs = this.#nowMs
    const { promotedMs } = this
    const state = this.#nowMs < promotedMs + OPENING_MS ? 'opening' : 'open'
    const report = reportOf(
      nodeId,
      promotedMs < 0 ? changes : { mirror: { ...MIRROR, promotedMs }, partition: { state } }
    )
    return { nodeId, mirrors: [report] }
  }

  promote(options: PromotionOptions = {}) {
    return promote(this, 'old', { timeoutMs: 20_000, onWait: reason => this.waits.add(reason), ...options })
  }
}

function lost(): never {
  throw new MoldauError('ERR_DISCONNECTED', 'it is gone')
}

test('a quiet source is promoted after the quiet time, and a repetition changes nothing', async t => {
  const brokers = new Brokers()
  shows(t, await brokers.promote(), { isChanged: true, risks: [], warnings: [], status: { state: 'promoted' } })
  t.equal(brokers.promotedMs, 2000)
  shows(t, await brokers.promote(), { isChanged: false })
  t.equal(brokers.promotedMs, 2000)
})

test('an open transaction gets five times as long for its marker', async t => {
  const never = new Brokers(() => ({ partition: { openTransactions: 1 } }))
  const late = new Brokers((_, ms) => ({
    partition: ms < 5000 ? { openTransactions: 1 } : { endOffset: 11, sourceEndOffset: 11 }
  }))
  await never.promote()
  shows(t, await late.promote(), { warnings: [] })
  t.strictSame([never.promotedMs, late.promotedMs], [10_000, 7000])
})

const HINDRANCES: readonly (readonly [waitsFor: RegExp, script: Script])[] = [
  [/^5 records of orders still to copy/, id => (id === 2 ? { partition: { endOffset: 5 } } : {})],
  [/still gets records in orders/, (_, ms) => ({ partition: { endOffset: ms, sourceEndOffset: ms } })],
  [/stop the consumers of g/, (_, ms) => ({ groupRound: { ...GROUP_ROUND, digest: `${ms}`, active: ['g'] } })],
  [/no report from broker 2: it is gone/, id => (id === 2 ? lost() : {})],
  [/^it is gone/, lost],
  [/orders-1: no leader/, id => (id === 2 ? { partitions: [] } : {})],
  [/orders-0, orders-1: down/, () => ({ partition: { state: 'waiting', reason: 'down' } })],
  [/end is not known yet/, () => ({ partition: { sourceEndOffset: -1 } })],
  [/end is not known yet/, () => ({ partition: { sourceEndOffset: 9 } })],
  [/do not agree/, id => (id === 2 ? { topics: [] } : {})],
  [/have not been listed/, () => ({ topicRound: ROUND })],
  [/have not been listed/, () => ({ topicRound: null })],
  [/have not been read/, id => (id === 2 ? { groupRound: null } : {})],
  [/no coordinator/, () => ({ groupRound: { ...GROUP_ROUND, failure: 'no coordinator' } })],
  [/orders-0, orders-1: it was dropped/, () => stopped('dropped', true)],
  [/must stay quiet/, (_, ms) => ({ partition: { heardAgoMs: ms } })],
  [/must stay quiet/, (_, ms) => ({ groupRound: { ...GROUP_ROUND, ageMs: ms } })]
]

test('the topics stay closed while anything is unknown, missing or changing', async t => {
  for (const [waitsFor, script] of HINDRANCES) {
    const endless = new Brokers(script)
    const failure = await endless.promote().catch(error => error)
    shows(t, failure, { code: 'ERR_TIMEOUT', message: /mirror old is not promoted, and continues$/ }, `${waitsFor}`)
    t.match([...endless.waits].at(-1), waitsFor)
    const passing = new Brokers((id, ms, request) => (ms < 5000 ? script(id, ms, request) : {}))
    await passing.promote()
    t.ok(passing.promotedMs >= 5000)
  }
})

test('the quiet time begins anew with each record, also one that has arrived while a broker was silent', async t => {
  const brokers = new Brokers((id, ms) => {
    if (id === 2 && ms > 500 && ms < 3000) lost()
    return ms < 1000 ? {} : { partition: { endOffset: 11, sourceEndOffset: 11 } }
  })
  await brokers.promote()
  t.equal(brokers.promotedMs, 5000)
})

test('what does not pass by itself fails at once, with the remedy', async t => {
  for (const [changes, message] of [
    [stopped('dropped'), /stopped: orders-0, orders-1: it was dropped; 'moldau mirror resume old --accept-losses'/],
    [{ mirror: PAUSED }, /it is paused; 'moldau mirror resume old'/],
    [{ topicRound: { ...ROUND, obstacles: ['a name is in use'] } }, /a name is in use/]
  ] as const) {
    const brokers = new Brokers(() => changes)
    await t.rejects(brokers.promote(), { code: 'ERR_REQUEST_FAILED', message })
    t.strictSame([brokers.nowMs(), brokers.promotedMs], [0, -1])
  }
})

test('members, open transactions, deleted topics and offsets beyond the end only cause warnings', async t => {
  const groupRound = { ...GROUP_ROUND, active: ['billing'], behind: 1, notes: ['a note'] }
  const open = new Brokers(id => ({ groupRound, partition: { openTransactions: id - 1 } }))
  shows(t, (await open.promote()).warnings, [
    /members at the source.*: billing$/,
    /are aborted here, in orders-1$/,
    'a note'
  ])
  const deleted = new Brokers(() => ({ partition: { state: 'deleted', sourceEndOffset: -1, heardAgoMs: -1 } }))
  t.strictSame((await deleted.promote()).warnings, ['deleted at the source, and kept here: orders'])
})

test('an interruption says whether the mirror is promoted', async t => {
  for (const [atMs, promotedMs, message] of [
    [1000, -1, /not promoted/],
    [2000, -1, /not promoted/],
    [2200, 2000, /is promoted/]
  ] as const) {
    const controller = new AbortController()
    const brokers = new Brokers((_, ms) => {
      if (ms >= atMs) controller.abort()
      return {}
    })
    await t.rejects(brokers.promote({ signal: controller.signal }), { code: 'ERR_CLOSED', message })
    t.equal(brokers.promotedMs, promotedMs)
  }
})

test('the request to promote goes to another broker if the first is gone', async t => {
  const brokers = new Brokers((id, _, { action }) => (id === 1 && action === 'promote' ? lost() : {}))
  shows(t, await brokers.promote(), { status: { state: 'promoted' } })
})

test('a promotion that is tried again asks the source again first', async t => {
  const brokers = new Brokers((_, ms, { action }) => {
    if (action === 'promote' && ms < 3000) lost()
    return ms <= 2000 ? {} : { partition: { sourceEndOffset: 11 } }
  })
  await t.rejects(brokers.promote(), {
    code: 'ERR_TIMEOUT',
    message: /still to copy; mirror old may be promoted or not/
  })
  t.equal(brokers.promotedMs, -1)
})

test('a forced promotion does not ask the source, and says what may be missing', async t => {
  const brokers = new Brokers(() => ({
    partition: { state: 'waiting', sourceEndOffset: 14, heardAgoMs: 65_000 },
    topicRound: { ...ROUND, ageMs: -1, failure: 'down' },
    groupRound: { ...GROUP_ROUND, ageMs: 66_000, behind: 1 }
  }))
  brokers.live = [1]
  t.strictSame((await brokers.promote({ isForced: true })).risks, [
    'orders: 4 records of the source are missing',
    'the source was last reached 1m5s ago; records written since then are missing',
    'it is unknown how much is missing in orders-1',
    'topics and settings were last compared at an unknown time',
    "the groups' offsets were last copied 1m6s ago; consumers read again what they have committed since",
    '1 group had read records that are missing here'
  ])
  t.strictSame([...brokers.actions], ['status', 'promote'])
  t.ok(brokers.nowMs() >= OPENING_MS, 'it has waited for the partition that has a leader')
})
