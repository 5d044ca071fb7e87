// The requests of `moldau restore` and `moldau store verify`. The broker reads the store, because it has the credentials,
// and a directory may exist only on its machine.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { JobState } from '../../backup/jobs.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import type { Needed } from './call.ts'

type StoreNeeds = Pick<Services, 'backup'>
type StoreRequest = RequestOf<typeof describeCluster>['storeRequest'][number]
type StoreResponse = ResponseOf<typeof describeCluster>['storeResponse'][number]

const NO_REPORT = Buffer.alloc(0)

/** Whoever has begun a job may ask for its outcome, because restored ACLs can take the rights away. */
export function storeRightsFor(
  request: StoreRequest,
  context: RequestContext,
  { backup }: StoreNeeds
): readonly Needed[] {
  if (backup.jobs.has(idOf(request, context))) return []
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
  if (action === 'verify') {
    return await backup.jobs.ask(id, async job => {
      const { verifyStore } = await import('../../backup/verify.ts')
      return await verifyStore(backup.parts, request.readsAll, job)
    })
  }
  if (action !== 'preview' && action !== 'topics' && action !== 'finish')
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'this broker does not know the request; upgrade it')
  return await backup.jobs.ask(id, async job => {
    const { runRestore } = await import('../../backup/restore/restore.ts')
    return await runRestore(backup.parts, action, request, job)
  })
}
