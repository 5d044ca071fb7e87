// Defines the broker's side of a private call (protocol/calls/calls.ts): its permissions, its audit rule and its work.
import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import type { ArgumentOf, CallField } from '../../../protocol/calls/calls.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseDraft } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Attempt } from '../base/attempt.ts'
import { type Check, on } from '../base/check.ts'
import type { Services } from '../base/services.ts'

const TO_CHANGE = 'for `moldau restore` and `store claim`, and to change mirrors'

export const CALL_PERMISSIONS = {
  describe: on('CLUSTER', 'DESCRIBE', "to see moldau's request and traffic counters, and its mirrors"),
  group: on('GROUP', 'DESCRIBE', 'to see its recorded lag'),
  readGroup: on('GROUP', 'READ', 'to start a worker, retry a job, seek or redrive'),
  topic: on('TOPIC', 'DESCRIBE', 'to see its counters'),
  writeTopic: on('TOPIC', 'WRITE', 'to replay into it'),
  describeConfigs: on('CLUSTER', 'DESCRIBE_CONFIGS', 'for `moldau store`, `restore` and `cluster can-roll-back`'),
  alter: on(
    'CLUSTER',
    'ALTER',
    'for `moldau restore`, `store backup`, `store claim`, `topic rebuild`, `quarantine export` and `quarantine remove`, and to change mirrors or administrators'
  ),
  alterConfigs: on('CLUSTER', 'ALTER_CONFIGS', TO_CHANGE),
  create: on('CLUSTER', 'CREATE', TO_CHANGE),
  deleteTopic: on('TOPIC', 'DELETE', 'to undelete, replace or purge it, or to remove its quarantined records'),
  createTopic: on('TOPIC', 'CREATE', 'to undelete a topic under this name'),
  readTopic: on(
    'TOPIC',
    'READ',
    'to undelete it under another name, to replace it, to start a worker, to retry one of its jobs, or to export its quarantined records'
  ),
  node: on(
    'CLUSTER',
    'CLUSTER_ACTION',
    'for the brokers, when they take a snapshot or ask for the logs of deleted topics'
  )
}

type PermissionKey = keyof typeof CALL_PERMISSIONS

export type CallCheck = Pick<Check<typeof describeCluster, PermissionKey>, 'has' | 'refusal' | 'context' | 'services'>

interface NamedPermission {
  readonly key: PermissionKey
  readonly name: string
}

/** A key alone is a permission on the cluster. */
export type Needed = PermissionKey | NamedPermission

/** Some fields of the response. */
export type Part = ResponseDraft<typeof describeCluster>

export interface Situation {
  readonly context: RequestContext
  readonly services: Services
  /** The brokers or controllers that the response lists. */
  nodes(): readonly { readonly brokerId: number }[]
}

export interface CallHandler<Key extends CallField, Argument = ArgumentOf<Key>> {
  /** The caller needs all of them. */
  readonly permissions:
    | readonly [Needed, ...Needed[]]
    | ((argument: Argument, context: RequestContext, services: Services) => readonly Needed[])
    | 'checked-by-handle'
  /** The change that the call has attempted, if any. It also runs for a refused call. Null for a call that changes nothing. */
  readonly audit: ((argument: Argument, response: Part, services: Services) => Attempt | null) | null
  handle(argument: Argument, situation: Situation): Part | Promise<Part>
  /** Returns its fields of the response without the topics and groups that the caller may not see. */
  visible?(response: Part, check: CallCheck): Part
}

export function permissionsOf<Argument>(
  { permissions }: CallHandler<CallField, Argument>,
  argument: Argument,
  check: CallCheck
): NamedPermission[] {
  if (permissions === 'checked-by-handle') return []
  const needed = typeof permissions === 'function' ? permissions(argument, check.context, check.services) : permissions
  return needed.map(each => (typeof each === 'string' ? { key: each, name: CLUSTER_NAME } : each))
}
