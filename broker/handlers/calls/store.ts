// The requests of `moldau restore` and `moldau store`, and those between the brokers of a backup snapshot.
// The broker reads the store, because it has the credentials,
// and a directory may exist only on its machine.

import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import { parseObject } from '../../../protocol/calls/json.ts'
import type { StoreDetails, StoreJob, StoreReports } from '../../../protocol/calls/store.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { restoreOf } from '../../../replication/metadata/store-state.ts'
import { shortened } from '../../audit/bounds.ts'
import { withoutUrlSecrets } from '../../audit/secrets.ts'
import { uncoveredTopics } from '../../features/backup/coverage.ts'
import type { Job } from '../../features/backup/jobs.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'
import type { CallHandler, Needed, Part } from './call.ts'
import { codeOfCall, fieldsIn, REFUSALS, runOnBroker } from './outcome.ts'

type StoreNeeds = Pick<Services, 'backup'>
type Request = ArgumentOf<'storeRequest'>

/** All other actions are logged, so that a new one cannot be forgotten. */
const STORE_READS = ['status', 'verify', 'preview', 'preview-one-topic', 'cut']
const RESTORE_ACTIONS = new Map([
  ['topics', 'restore-topics'],
  ['finish', 'finish-restore'],
  ['one-topic', 'restore-topic']
])

export const onStore: CallHandler<'storeRequest'> = {
  permissions,
  audit,
  handle: async (request, { context, services }) => ({
    storeResponse: await runOnBroker(context, () => askJob(request, idOf(request, context), services))
  })
}

/** Whoever has begun a job may ask for its outcome, because restored ACLs can take the permissions away. */
function permissions(request: Request, context: RequestContext, { backup }: StoreNeeds): readonly Needed[] {
  if (request.action === 'cut') return ['node']
  if (backup.jobs.has(idOf(request, context))) return []
  if (request.action === 'backup') return ['describeConfigs', 'alter']
  const onlyLooks = request.action === 'status' || request.action === 'verify'
  return onlyLooks ? ['describeConfigs'] : ['describeConfigs', 'alter', 'alterConfigs', 'create']
}

function idOf({ action, jobId }: Request, { principal }: RequestContext): string {
  return JSON.stringify([principal, action, jobId])
}

async function askJob(request: Request, id: string, { backup }: StoreNeeds) {
  const { action } = request
  if (request.stops) backup.jobs.stop(id)
  if (request.stops || action === 'status') return { report: backup.report }
  const state = await (action === 'cut'
    ? backup.snapshotJobs.ask(id, async job => await backup.answer(detailsOf(request), job))
    : backup.jobs.ask(id, job => run(request, backup, job)))
  return state.isDone ? { report: state.result } : { message: state.progress }
}

function detailsOf<Details>({ details }: Request): Details {
  return parseObject(details || '{}', 'the details of the request are not JSON')
}

async function run(request: Request, backup: StoreNeeds['backup'], job: Job): Promise<StoreReports[StoreJob]> {
  const { action, acceptsLosses } = request
  const { parts } = backup
  const details: StoreDetails = detailsOf(request)
  const atMs = typeof details.atMs === 'number' ? details.atMs : undefined
  switch (action) {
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

/** The command repeats its request until the work is done. Running work is logged too, because the command may end first. */
function audit(asked: Request, response: Part, services: Services): Attempt | null {
  if (asked.stops || STORE_READS.includes(asked.action)) return null
  const result = response.storeResponse?.[0]
  // A restore can be refused after some of its steps.
  const isRestoring = Boolean(restoreOf(services.metadata.image))
  const errorCode = codeOfCall(response, result, failure => !isRestoring && REFUSALS.includes(failure))
  if (errorCode === null) return null
  const { jobId, from, takesOver, acceptsLosses, keepsExpired } = asked
  const action = RESTORE_ACTIONS.get(asked.action) ?? shortened(asked.action)
  const isRunning = errorCode === ErrorCode.NONE && !result?.report?.length
  if (isRunning && !services.audit.repeats.mayLog(`store ${action} ${shortened(jobId)}`)) return null
  const { topic, as, atMs, takesAllRecords } = fieldsIn(asked.details)
  const options = { atMs: typeof atMs === 'number' ? atMs : undefined, acceptsLosses, keepsExpired }
  if (asked.action === 'one-topic')
    return {
      resource: 'topic',
      name: textOf(as),
      action,
      details: { from: textOf(topic), ...options },
      errorCode,
      isRunning
    }
  const isRestore = RESTORE_ACTIONS.has(asked.action)
  const details = isRestore ? { takesOver, ...options, takesAllRecords: takesAllRecords === true } : { acceptsLosses }
  return { resource: 'store', name: withoutUrlSecrets(from), action, details, errorCode, isRunning }
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : '')
