// Lists, undeletes and purges deleted topics that the cluster still keeps. Any broker answers for all.

import { servedOutcome, unpackOutcome } from '../../protocol/calls/outcome.ts'
import type { UndeleteAnswers } from '../../protocol/calls/undelete.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { type Requests, ResponseError } from './requests/remote.ts'

export interface DeletedName {
  readonly name: string
  /** Chooses among the deleted topics of that name. */
  readonly topicId?: string | undefined
}

export interface Undeletion extends DeletedName {
  readonly newName?: string | undefined
  readonly acceptsLoss?: boolean | undefined
  readonly allowsNewReaders?: boolean | undefined
  readonly keepsExpired?: boolean | undefined
}

type AnyBroker = Pick<Requests, 'any'>

export function deletedTopics(remote: AnyBroker): Promise<UndeleteAnswers['list']> {
  return askAboutDeleted(remote, 'list', { name: '' }, '')
}

export function undeleteTopic(remote: AnyBroker, wanted: Undeletion): Promise<UndeleteAnswers['undelete']> {
  return askAboutDeleted(remote, 'undelete', wanted, permissionsToUndelete(wanted))
}

export function previewUndeletion(remote: AnyBroker, wanted: Undeletion): Promise<UndeleteAnswers['preview']> {
  return askAboutDeleted(remote, 'preview', wanted, permissionsToUndelete(wanted))
}

function permissionsToUndelete({ name, newName = name }: Undeletion): string {
  return newName === name ? `DELETE and CREATE on ${name}` : `DELETE and READ on ${name}, and CREATE on ${newName}`
}

/** Returns how many deleted topics are erased. */
export async function purgeTopic(remote: AnyBroker, wanted: DeletedName): Promise<number> {
  return (await askAboutDeleted(remote, 'purge', wanted, `DELETE on ${wanted.name}`)).count
}

/** `permissions` says what the user needs. */
export async function askAboutDeleted<Action extends keyof UndeleteAnswers>(
  remote: AnyBroker,
  action: Action,
  wanted: Undeletion & { readonly details?: Buffer },
  permissions: string
): Promise<UndeleteAnswers[Action]> {
  const what = action === 'list' ? 'deleted topics' : `topic ${wanted.name}`
  const response = await remote.any(describeCluster, { undeleteRequest: [{ action, ...wanted }] })
  const { errorCode, errorMessage } = response
  if (errorCode !== ErrorCode.NONE) {
    const error = new ResponseError(
      errorCode,
      what,
      errorMessage,
      errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ? 'ALTER' : undefined
    )
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      error.message = `${what}: this user needs ${permissions}; see 'moldau acl allow'`
    throw error
  }
  const answer = servedOutcome(unpackOutcome(response, 'undeleteResponse', action), 'soft delete')
  if (answer.report !== undefined) return answer.report
  throw new MoldauError(
    answer.failure === 'ERR_UNKNOWN_NAME' ? answer.failure : 'ERR_REQUEST_FAILED',
    `${what}: ${answer.message}`
  )
}
