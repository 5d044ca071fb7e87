// The requests of `moldau restore` and `moldau store`, and those between the brokers of a backup snapshot.
// The broker reads the store, because it has the credentials,
// and a directory may exist only on its machine.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import { uncoveredTopics } from '../../features/backup/coverage.ts'
import type { Job, JobState } from '../../features/backup/jobs.ts'
import type { SnapshotRequest } from '../../features/backup/snapshots/steps.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import type { Needed } from './call.ts'

type StoreNeeds = Pick<Services, 'backup'>
type StoreRequest = RequestOf<typeof describeCluster>['storeRequest'][number]
type StoreResponse = ResponseOf<typeof describeCluster>['storeResponse'][number]

const NO_REPORT = Buffer.alloc(0)

/** Whoever has begun a job may ask for its outcome, because restored ACLs can take the permissions away. */
export function storePermissionsFor(
  request: StoreRequest,
  context: RequestContext,
  { backup }: StoreNeeds
): readonly Needed[] {
  if (request.action === 'cut') return ['node']
  if (backup.jobs.has(idOf(request, context))) return []
  if (request.action === 'backup') return ['describeConfigs', 'alter']
  const onlyLooks = request.action === 'status' || request.action === 'verify'
  return onlyLooks ? ['describeConfigs'] : ['describeConfigs', 'alter', 'alterConfigs', 'create']
}

function idOf({ action, jobId }: StoreRequest, { principal }: RequestContext): string {
  return JSON.stringify([principal, action, jobId])
}

export async function storeResponseTo(
  request: StoreRequest,
  context: RequestContext,
  services: StoreNeeds
): Promise<StoreResponse> {
  try {
    if (context.listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    const state = await stateOf(request, idOf(request, context), services)
    if (!state.isDone) return { failure: null, message: state.progress, report: NO_REPORT }
    return { failure: null, message: '', report: Buffer.from(JSON.stringify(state.result)) }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { failure: error.code, message: error.message, report: NO_REPORT }
  }
}

async function stateOf(request: StoreRequest, id: string, { backup }: StoreNeeds): Promise<JobState> {
  const { action } = request
  if (request.stops) backup.jobs.stop(id)
  if (request.stops || action === 'status') return { isDone: true, result: backup.report }
  const jobs = action === 'cut' ? backup.snapshotJobs : backup.jobs
  return await jobs.ask(id, job => run(request, backup, job))
}

async function run(request: StoreRequest, backup: StoreNeeds['backup'], job: Job): Promise<unknown> {
  const { action, acceptsLosses } = request
  const { parts } = backup
  const details = detailsOf(request)
  const atMs = typeof details.atMs === 'number' ? details.atMs : undefined
  switch (action) {
    case 'cut':
      return await backup.answer(details as SnapshotRequest, job)
    case 'backup':
      return {
        ...(await backup.takeSnapshot(details.isFull === true ? 'full' : 'checked', job)),
        uncovered: uncoveredTopics(parts)
      }
    case 'claim':
      return { isChanged: await parts.tiering.access.claimAgain(acceptsLosses) }
    case 'verify':
      return await (await import('../../features/backup/verify.ts')).verifyStore(parts, request.readsAll, job)
    case 'preview-one-topic':
    case 'one-topic': {
      const { restoreTopic } = await import('../../features/backup/restore/one-topic.ts')
      const takesLater = (['offsets', 'records'] as const).find(each => each === details.takesLater)
      const options = { ...request, atMs, takesLater, topic: String(details.topic ?? ''), as: String(details.as ?? '') }
      return await restoreTopic(parts, options, action !== 'one-topic', job)
    }
    case 'preview':
    case 'topics':
    case 'finish': {
      const { runRestore } = await import('../../features/backup/restore/restore.ts')
      return await runRestore(
        parts,
        action,
        { ...request, atMs, takesAllRecords: details.takesAllRecords === true },
        job
      )
    }
    default:
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'this broker does not know the request; upgrade it')
  }
}

function detailsOf({ details }: StoreRequest): Record<string, unknown> {
  try {
    return { ...JSON.parse(details || '{}') }
  } catch (cause) {
    throw new MoldauError('ERR_MALFORMED', 'the details of the request are not JSON', { cause })
  }
}
