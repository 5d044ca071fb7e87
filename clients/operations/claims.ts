// Makes an action take effect once if it is sent twice: a run claims its action at one broker while it executes.
// Apache Kafka grants every claim, so only the comparison with the preview protects there.
import { hash, randomUUID } from 'node:crypto'
import type { ArgumentOf } from '../../protocol/calls/calls.ts'
import { CLAIM_MS } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ignoreFailure, MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { pause } from '../cluster/pause.ts'
import { unlessDenied } from './requests/denied.ts'
import { type Remote, ResponseError } from './requests/remote.ts'

const RENEW_MS = CLAIM_MS / 5
/** Outlasts the claim of a process that was killed. */
const WAIT_MS = CLAIM_MS + RENEW_MS
const POLL_MS = 100

export interface Action {
  /** For messages, such as "seek of group billing". */
  readonly text: string
  /** A claim needs Read on this group, or Write on this topic. An empty topic stands for Alter on the cluster. */
  readonly resource: string
  readonly isOfGroup: boolean
  /** Runs exclude each other if this is equal as JSON. */
  readonly identity: unknown
}

type Step = Partial<Pick<ArgumentOf<'claimRequest'>, 'step' | 'runId' | 'expected'>>

export function changedSincePreview(how: string): MoldauError {
  return new MoldauError('ERR_CONFLICT', `the cluster has changed since the preview: ${how}; make a new preview`)
}

/** Read this before the plan is made. Null if it is unknown. */
export async function lastRunOf(remote: Remote, action: Action): Promise<string | null> {
  return (await unlessDenied(readClaim(remote, action), undefined))?.lastRun ?? null
}

/** Undefined if the broker has no claims. */
export function readClaim(remote: Remote, action: Action) {
  return remote.persist(async () => await ask(remote, await claimBrokerOf(remote), action, { step: 'read' }))
}

export class Claim {
  readonly #remote: Remote
  readonly #action: Action
  readonly #runId = randomUUID()
  /** The broker that was last asked to hold the claim. */
  #brokerId: BrokerId = -1
  #timer: NodeJS.Timeout | undefined

  private constructor(remote: Remote, action: Action) {
    this.#remote = remote
    this.#action = action
  }

  /** Waits briefly for a run in progress. Rejects if a run has begun or ended since `lastRun`, unless that is null. */
  static async take(remote: Remote, action: Action, lastRun: string | null): Promise<Claim> {
    const claim = new Claim(remote, action)
    const untilMs = performance.now() + WAIT_MS
    for (;;) {
      const other = await remote.persist(() => claim.#hold(lastRun))
      if (other === null) break
      if (lastRun !== null && other !== lastRun) throw changedSincePreview(`another ${action.text} has begun or ended`)
      if (performance.now() > untilMs)
        throw new MoldauError('ERR_CONFLICT', `another ${action.text} is in progress; nothing was changed`)
      await pause(POLL_MS)
    }
    claim.#timer = setInterval(() => void claim.#hold(claim.#runId).catch(ignoreFailure), RENEW_MS).unref()
    return claim
  }

  /** Rejects if the claim has expired, as it does in a suspended process, and another run has taken it. */
  async check(): Promise<void> {
    if ((await this.#remote.persist(() => this.#hold(this.#runId))) === null) return
    throw new MoldauError('ERR_CONFLICT', `another ${this.#action.text} has taken over from this one`)
  }

  /** If this does not reach the broker, the claim expires. */
  async end(): Promise<void> {
    clearInterval(this.#timer)
    await ask(this.#remote, this.#brokerId, this.#action, { step: 'end', runId: this.#runId }).catch(ignoreFailure)
  }

  /** Returns the run that is in the way, or null. */
  async #hold(expected: string | null): Promise<string | null> {
    this.#brokerId = await claimBrokerOf(this.#remote)
    const state = await ask(this.#remote, this.#brokerId, this.#action, { step: 'hold', runId: this.#runId, expected })
    return state === undefined || state.lastRun === this.#runId ? null : state.lastRun
  }
}

/** All tools ask the running broker with the lowest id. */
async function claimBrokerOf(remote: Remote): Promise<BrokerId> {
  const { brokers } = await remote.metadata([])
  if (brokers.length === 0) throw new MoldauError('ERR_DISCONNECTED', 'the cluster lists no running broker')
  return Math.min(...brokers.map(each => each.nodeId))
}

async function ask(remote: Remote, brokerId: BrokerId, { resource, isOfGroup, identity }: Action, step: Step) {
  const claimRequest = [{ ...step, resource, isOfGroup, identity: hash('sha256', JSON.stringify(identity), 'base64') }]
  const { errorCode, claimResponse } = await remote.to(brokerId, describeCluster, { claimRequest })
  if (errorCode === ErrorCode.NONE) return claimResponse[0]
  throw new ResponseError(errorCode, `${isOfGroup ? 'group' : 'topic'} ${resource}`, null, isOfGroup ? 'READ' : 'WRITE')
}
