// Leads a mirror through its promotion. The brokers do nothing about it until the one request `promote`, so a promotion
// that is interrupted before that leaves the mirror running. All of it can be repeated.

import type { BrokerMirrors, MirrorReport } from '../../../protocol/calls/mirror.ts'
import { someOf } from '../../../protocol/calls/mirror.ts'
import type { TopicEnds } from '../../../protocol/calls/mirror-description.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import { mayPass } from '../requests/remote.ts'
import { commandText } from '../shell-command.ts'
import { judge, type Observation, type Quiet, risksOf, warningsOf } from './readiness.ts'
import { type MirrorCluster, surveyMirrors } from './requests.ts'
import { type MirrorStatus, partitionsOf, reportsOf, statusOf, type TopicStatus, withoutPromoted } from './status.ts'

export interface PromotionOptions {
  /** Only these are opened, and the mirror goes on with the others. */
  readonly topics?: readonly string[] | undefined
  /** Does not wait for the source. */
  readonly isForced?: boolean
  readonly quietForMs?: number
  /** For the source, and then once more for the partitions to open. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  /** Called after each survey that ends in waiting. `cause` stays the same while only figures change. */
  readonly onWait?: (reason: string, cause: string) => void
  /** Called once when everything has arrived. It may take long, so the source is looked at again afterwards. */
  readonly compare?: () => Promise<void>
  /** Called before the topics are opened. If it throws, they are not. */
  readonly beforeOpening?: (findings: Findings, status: MirrorStatus) => void | Promise<void>
}

export interface Promotion {
  /** False if the mirror had been promoted before. */
  readonly isChanged: boolean
  /** What may be missing. Empty unless the promotion was forced. */
  readonly risks: readonly string[]
  readonly warnings: readonly string[]
  readonly status: MirrorStatus
}

type Findings = Pick<Promotion, 'risks' | 'warnings'>

const QUIET_FOR_MS = 2000
const TIMEOUT_MS = 600_000
const PAUSE_MS = 200
const ENDS_CHARACTERS_MAX = 1_000_000

/** Throws ERR_TIMEOUT, ERR_CLOSED after `signal`, and ERR_REQUEST_FAILED for what does not pass by itself. The message
 *  says whether the mirror is promoted. */
export async function promote(
  cluster: MirrorCluster,
  name: string,
  options: PromotionOptions = {}
): Promise<Promotion> {
  const run = { cluster, name, options }
  return { ...(await untilPromoted(run)), status: await untilOpen(run) }
}

interface Run {
  readonly cluster: MirrorCluster
  readonly name: string
  readonly options: PromotionOptions
}

/** Null asks for the next attempt at once. */
type Attempt<T> = null | { readonly result: T } | { readonly reason: string; readonly cause: string }

/** If the request `promote` gets no answer, the source is looked at again before the next one, since time has passed. */
function untilPromoted(run: Run): Promise<Omit<Promotion, 'status'>> {
  const { cluster, name, options } = run
  const { isForced = false, quietForMs = QUIET_FOR_MS, topics } = options
  let compare = isForced ? undefined : options.compare
  let quiet: Quiet | null = null
  let findings: Findings | null = null
  let requests = 0
  const outcome = (): string =>
    requests === 0
      ? `${subjectOf(run)} is not promoted, and continues`
      : `${subjectOf(run)} may be promoted or not; '${commandText(['mirror', 'status'], [name])}' tells`
  return repeat<Omit<Promotion, 'status'>>(run, outcome, async () => {
    const all = await observe(run, isForced ? 'status' : 'refresh')
    if (topics) checkTopics(all, topics)
    if (isPromoted(run, all.status))
      return { result: { isChanged: requests > 0, risks: [], warnings: [], ...findings } }
    const survey = withoutPromoted(all.survey)
    const status = statusOf(survey, name)!
    const observation = { ...all, survey, status }
    const verdict = isForced ? null : judge(observation, quiet, quietForMs)
    if (verdict?.kind === 'refusal') throw refusalOf(name, verdict.reasons)
    if (verdict?.kind === 'wait') {
      quiet = verdict.quiet
      return verdict
    }
    if (compare) {
      await compare()
      compare = undefined
      return null
    }
    if (findings === null) {
      findings = { risks: isForced ? risksOf(status) : [], warnings: warningsOf(status) }
      await options.beforeOpening?.(findings, all.status)
    }
    if (options.signal?.aborted) throw new MoldauError('ERR_CLOSED', 'interrupted')
    const { nodeId } = survey.answers[requests++ % survey.answers.length] as BrokerMirrors
    const ends = status.topics.map(each => [each.name, isForced ? null : endsOf(each)] as const)
    await cluster.ask(
      nodeId,
      topics ? { action: 'promote-topics', name, ends } : { action: 'promote', name, ends: fitting(ends) }
    )
    return { result: { isChanged: true, ...findings } }
  })
}

function subjectOf({ name, options: { topics } }: Run): string {
  return topics ? `the copy of ${someOf(topics)}` : `mirror ${name}`
}

function isPromoted(
  { options }: Run,
  { mirror, topics }: Pick<MirrorReport, 'mirror'> & { topics: readonly { isPromoted?: boolean }[] }
): boolean {
  return mirror.promotedMs >= 0 || (options.topics !== undefined && topics.every(each => each.isPromoted))
}

function checkTopics({ status }: Observation, wanted: readonly string[]): void {
  const known = new Set(status.topics.map(each => each.name))
  const unknown = wanted.filter(each => !known.has(each))
  if (unknown.length > 0)
    throw new MoldauError('ERR_UNKNOWN_NAME', `mirror ${status.mirror.name} has no topic ${someOf(unknown)}`)
}

/** Null if the two sides will differ by the markers of open transactions. */
function endsOf({ partitions }: TopicStatus): Offset[] | null {
  return partitions.some(each => each.openTransactions > 0) ? null : partitions.map(each => each.endOffset)
}

/** The topics beyond the size of a request cannot be reversed. */
function fitting(ends: TopicEnds): TopicEnds {
  let characters = 0
  return ends.filter(each => {
    characters += JSON.stringify(each).length + 1
    return characters <= ENDS_CHARACTERS_MAX
  })
}

function refusalOf(name: string, reasons: readonly string[]): MoldauError {
  const lines = [`mirror ${name} cannot be promoted without a loss, which --now would accept:`, ...reasons]
  return new MoldauError('ERR_REQUEST_FAILED', lines.join('\n  '))
}

function untilOpen(run: Run): Promise<MirrorStatus> {
  const outcome = () => `${subjectOf(run)} is promoted, and the brokers open its remaining partitions by themselves`
  return repeat(run, outcome, async () => {
    const { survey, status } = await observe(run, 'status')
    const closed = partitionsOf(status).filter(
      each => each.state !== 'open' && !(each.state === 'unknown' && run.options.isForced)
    )
    const late = reportsOf(survey, run.name).find(each => !isPromoted(run, each))
    if (closed.length > 0)
      return {
        cause: 'opening',
        reason: `not open yet: ${someOf(closed.map(each => `${each.topic}-${each.partition}`))}`
      }
    if (late !== undefined) return { cause: 'opening', reason: `broker ${late.nodeId} has not heard of the promotion` }
    return { result: status }
  })
}

async function observe(
  { cluster, name, options: { topics } }: Run,
  action: 'status' | 'refresh'
): Promise<Observation> {
  const beganMs = cluster.nowMs()
  const survey = await surveyMirrors(cluster, { action, name, topics })
  const status = statusOf(survey, name)
  if (status === null) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no mirror '${name}'`)
  return { survey, status, beganMs, endedMs: cluster.nowMs() }
}

/** `outcome` says how things stand if this step does not end. */
async function repeat<T>(
  { cluster, options }: Run,
  outcome: () => string,
  attempt: () => Promise<Attempt<T>>
): Promise<T> {
  const endMs = cluster.nowMs() + (options.timeoutMs ?? TIMEOUT_MS)
  for (;;) {
    const found = await attempt().catch((error): Attempt<T> => {
      const passes = mayPass(error) || isFailure(error, 'ERR_NOT_CONTROLLER')
      if (!passes && !(isFailure(error) && options.signal?.aborted)) throw error
      return { reason: error.message, cause: error.message }
    })
    if (found === null) continue
    if ('result' in found) return found.result
    if (options.signal?.aborted) throw new MoldauError('ERR_CLOSED', `interrupted; ${outcome()}`)
    if (cluster.nowMs() >= endMs) throw new MoldauError('ERR_TIMEOUT', `timed out: ${found.reason}; ${outcome()}`)
    options.onWait?.(found.reason, found.cause)
    await cluster.sleep(PAUSE_MS)
  }
}
