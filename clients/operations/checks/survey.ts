// Asks every broker at the same time how it sees the cluster. A survey needs no controller, and ends after about a
// second however many nodes are dead or paused.
import type { Address } from '../../../broker/net/network.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, type MoldauError } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { settingsOf } from '../requests/configs.ts'
import { metadataQuorum } from '../requests/quorum.ts'
import { NoBrokerError, type Remote, type RemoteOptions } from '../requests/remote.ts'
import { afterWaiting } from '../requests/what-answers.ts'
import { hasSignOfLife } from './conditions.ts'
import {
  FETCH_GAP_MS,
  isHeard,
  type QuorumReading,
  type Survey,
  type View,
  type Visit,
  viewsOf
} from './observations.ts'

/** How long a node may send nothing before it counts as not responding. */
export const SILENCE_MS = 1000
/** A broker that has begun to respond gets this many times as long to finish. */
const SLOW_FACTOR = 5

/** Rejects if the bootstrap broker of `remote` fails. */
export async function surveyOf(remote: Remote, silenceMs = SILENCE_MS): Promise<Survey> {
  const known = await remote.any(describeCluster, { includeFencedBrokers: true })
  const beganMs = performance.now()
  const brokers = known.brokers.map(({ brokerId: id, host, port }) => ({ id, address: { host, port } }))
  /** Visits the brokers, apart from those in `settled`. */
  const round = async (settled: readonly Visit[]) => {
    const visit = ({ id, address }: Pick<Visit, 'id' | 'address'>) =>
      settled.find(each => each.id === id) ?? visitOf(remote, id, address, known.clusterId, silenceMs)
    const [own, visits] = await Promise.all([
      // The bootstrap address may be the only one that works, for example behind a forwarded port.
      brokers.some(each => isAt(each, remote.address)) ? null : visit({ id: -1, address: remote.address }),
      Promise.all(brokers.toSorted((a, b) => a.id - b.id).map(visit))
    ])
    const view = (own ?? visits.find(each => isAt(each, remote.address)))?.view
    return { bootstrapView: view ?? { ...known, staticVoters: [] }, visits }
  }
  const [quorum, seen] = await Promise.all([
    known.controllerId < 0 ? null : quorumAt(remote, remote.address, silenceMs),
    round([])
  ])
  let survey: Survey = { bootstrap: remote.address, ...seen, quorum, atMs: Date.now() }
  const witness = secondWitness(survey)
  if (witness !== null) {
    await pause(Math.max(0, beganMs + FETCH_GAP_MS + 100 - performance.now()))
    survey = { ...survey, quorum: await quorumAt(remote, witness, silenceMs / 3) }
  }
  const doubtful = survey.visits.filter(each => isDoubtful(each, survey))
  if (doubtful.length === 0) return survey
  return { ...survey, ...(await round(survey.visits.filter(each => each.view === null && !doubtful.includes(each)))) }
}

/** A broker that fails here although it has just answered someone may have been busy, or may have died in between. */
function isDoubtful(visit: Visit, survey: Survey): boolean {
  if (visit.reach !== 'silent' && visit.reach !== 'refused') return false
  return isAt(visit, survey.bootstrap) || hasSignOfLife(survey, visit.id)
}

function isAt({ address }: Pick<Visit, 'address'>, { host, port }: Address): boolean {
  return address.host === host && address.port === port
}

/** Returns the broker through which the controller is to be asked once more, if that is needed. A node that has died a
 *  moment ago looks like one that runs at another address, until the controller misses its next fetch. And a bootstrap
 *  broker that is cut off cannot ask the controller, but other brokers can. */
function secondWitness(survey: Survey): Address | null {
  const { visits, quorum, bootstrap, bootstrapView } = survey
  if (quorum === 'denied') return null
  const failedIn = (view: View) => (view.status[0]?.controllers ?? []).filter(each => each.outcome !== 'answered')
  const unanswered = visits.filter(each => each.view === null).map(each => each.id)
  if (quorum !== null) {
    const missed = [
      ...unanswered,
      ...viewsOf(survey)
        .flatMap(failedIn)
        .map(each => each.nodeId)
    ]
    return missed.some(id => isHeard(quorum, id)) ? bootstrap : null
  }
  const hasController = (view: View): boolean =>
    view.controllerId >= 0 &&
    !unanswered.includes(view.controllerId) &&
    failedIn(view).every(each => each.nodeId !== view.status[0]?.leaderId)
  return visits.find(({ view }) => view !== null && view !== bootstrapView && hasController(view))?.address ?? null
}

async function visitOf(remote: Remote, id: BrokerId, address: Address, clusterId: string, silenceMs: number) {
  const visit = (reach: Visit['reach'], more: Partial<Visit> = {}): Visit => ({
    id,
    address,
    reach,
    view: null,
    ...more
  })
  const view = await askAt(remote, { addresses: [address], silenceMs }, silenceMs * SLOW_FACTOR, own => viewOf(own, id))
  if (!isFailure(view)) return view.clusterId === clusterId ? visit('answered', { view }) : visit('another cluster')
  if (view instanceof NoBrokerError) return visit(view.listeners[0] ?? 'unknown')
  return view.code === 'ERR_AUTHENTICATION' ? visit('rejected', { rejection: view }) : visit('silent')
}

async function viewOf(remote: Remote, id: BrokerId): Promise<View> {
  const view = await remote.any(describeCluster, { includeFencedBrokers: true, includeStatus: true })
  return { ...view, staticVoters: view.status.length > 0 || id < 0 ? [] : await staticVotersOf(remote, id) }
}

/** For Apache Kafka, which sends no status. */
async function staticVotersOf(remote: Remote, id: BrokerId): Promise<readonly BrokerId[]> {
  try {
    const client = { clientSoftwareName: 'moldau', clientSoftwareVersion: '0' }
    const { finalizedFeatures } = await remote.any(apiVersions, client, { upTo: 3 })
    if (finalizedFeatures.some(each => each.name === 'kraft.version' && each.maxVersionLevel > 0)) return []
    const [settings] = await settingsOf(remote, [{ type: 'broker', name: String(id) }], ['controller.quorum.voters'])
    return [...(settings?.[0]?.value ?? '').matchAll(/(\d+)@/g)].map(([, voter]) => Number(voter))
  } catch (error) {
    if (isFailure(error)) return []
    throw error
  }
}

/** Uses a connection of its own, because a broker holds this request, and all behind it, until it finds a controller. */
async function quorumAt(remote: Remote, address: Address, limitMs: number): Promise<Survey['quorum']> {
  const found = await askAt(remote, { addresses: [address] }, limitMs, async own => {
    const beforeMs = Date.now()
    const quorum = await metadataQuorum(own, { from: 1 })
    // A refusal of the whole request has no partitions.
    if (quorum === undefined) return 'denied'
    return quorum.errorCode === ErrorCode.NONE
      ? ({ ...quorum, beforeMs, afterMs: Date.now() } satisfies QuorumReading)
      : quorum.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        ? 'denied'
        : null
  })
  return isFailure(found) ? null : found
}

/** Asks through a new client, which is closed after `limitMs` at the latest. Returns a failure instead of throwing it. */
async function askAt<T>(
  remote: Remote,
  options: Partial<RemoteOptions>,
  limitMs: number,
  ask: (remote: Remote) => Promise<T>
): Promise<T | MoldauError> {
  const end = new AbortController()
  const cancel = afterWaiting(limitMs, () => end.abort())
  try {
    return await ask(await remote.another({ ...options, apiTimeoutMs: 0, signal: end.signal }))
  } catch (error) {
    if (isFailure(error)) return error
    throw error
  } finally {
    cancel()
    end.abort()
  }
}
