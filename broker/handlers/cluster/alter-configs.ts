// The two APIs that change settings.
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { cordonedChange } from '../../../replication/controller/brokers/brokers.ts'
import { ConfigOperation } from '../../../replication/controller/configs/configs.ts'
import { type ConfigResource, configResourceKey } from '../../../replication/metadata/delta.ts'
import { untilMetadata } from '../../controller/shown.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { type Outcome, settledHere } from './config-changes.ts'
import { configRefusal, onConfigs, refusedResource } from './config-permissions.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  | 'nodeId'
  | 'logger'
  | 'config'
  | 'security'
  | 'controller'
  | 'channel'
  | 'metadata'
  | 'tiering'
  | 'clock'
  | 'partitions'
>

/** AlterConfigs, versions 0-2: replaces all settings of a resource. Settings that are missing in the request get
 *  their defaults. */
export const onAlterConfigs = handler({
  api: alterConfigs,
  forwards: 'parts',
  permissions: onConfigs('ALTER_CONFIGS'),
  guard: async (request, check) => {
    const { allowed, merged } = divide(request.resources, each => configRefusal(each, check), refusedResource)
    const { responses } = await check.responseTo({ ...request, resources: allowed })
    return { responses: merged(responses) }
  },
  handle: ({ resources, validateOnly }, context, services: Needs) =>
    alter(
      {
        resources,
        settle: resource => {
          const configs = resource.configs.map(each => ({ ...each, configOperation: ConfigOperation.SET }))
          return settledHere({ ...resource, configs }, { validateOnly, isLegacy: true }, context, services)
        },
        decide: asked => services.controller.alterConfigs(asked, validateOnly),
        forward: (asked, here) =>
          services.channel.forwardRequest(alterConfigs, { resources: asked, validateOnly }, context, here)
      },
      context,
      services
    ),
  refuse: refuseEach
})

/** IncrementalAlterConfigs, versions 0-1 (KIP-339): each resource succeeds or fails as a whole. */
export const onIncrementalAlterConfigs = handler({
  api: incrementalAlterConfigs,
  forwards: 'parts',
  permissions: {
    ...onConfigs('ALTER_CONFIGS'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for log levels on a controller listener')
  },
  guard: async (request, check) => {
    const refusalOf = (resource: ConfigResource): number =>
      resource.resourceType === ResourceType.BROKER_LOGGER && check.context.listener === 'controller'
        ? check.refusal('node')
        : configRefusal(resource, check)
    const { allowed, merged } = divide(request.resources, refusalOf, refusedResource)
    const { responses } = await check.responseTo({ ...request, resources: allowed })
    return { responses: merged(responses) }
  },
  handle: ({ resources, validateOnly }, context, services: Needs) =>
    alter(
      {
        resources,
        settle: each => settledHere(each, { validateOnly, isLegacy: false }, context, services),
        decide: asked => services.controller.incrementalAlterConfigs(asked, validateOnly),
        forward: (asked, here) =>
          services.channel.forwardRequest(incrementalAlterConfigs, { resources: asked, validateOnly }, context, here)
      },
      context,
      services
    ),
  refuse: refuseEach
})

// The common part of AlterConfigs and IncrementalAlterConfigs. This broker handles some resources itself, and the
// active controller handles all other resources. The results are in the order of the request.

interface Named {
  readonly resourceType: number
  readonly resourceName: string
}

interface Answers {
  readonly responses: (Named & Outcome)[]
}

interface Alteration<R> {
  readonly resources: readonly R[]
  /** Returns the result for a resource that this broker handles, or null for a resource that the controller handles. */
  readonly settle: (resource: R) => Outcome | null | Promise<Outcome | null>
  readonly decide: (asked: readonly R[]) => Promise<readonly Outcome[]>
  /** Forwards resources to the active controller. If this node is the active controller, `here` is called instead. */
  readonly forward: (asked: R[], here: () => Promise<Answers>) => Promise<Answers>
}

const NO_RESULT: Outcome = {
  errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
  errorMessage: 'the controller gave no result for this resource'
}

/** Collects the results of this broker and of the controller. */
async function alter<R extends Named>(
  { resources, settle, decide, forward }: Alteration<R>,
  { listener }: Pick<RequestContext, 'listener'>,
  services: Needs
): Promise<Answers> {
  const settled = resources.map(settle)
  // Await only if necessary: an await could let a later request's changes reach the controller before this request's
  // changes.
  const here = settled.some(each => each instanceof Promise)
    ? await Promise.all(settled)
    : (settled as (Outcome | null)[])
  const asked = resources.filter((_, index) => here[index] === null)
  if (asked.length === 0) return { responses: inOrder(resources, here, []) }
  const answer = async () => ({ responses: inOrder(asked, [], await decide(asked)) })
  const { responses } = listener === 'controller' ? await answer() : await forward(asked, answer)
  if (listener === 'broker' && asked.some(each => each.resourceType === ResourceType.BROKER)) {
    await untilMetadata(services, () => areCordonsRegistered(services))
  }
  // A controller of Apache Kafka answers in any order, and only once for a resource that is named twice.
  const outcomes = new Map(responses.map(each => [configResourceKey(each), each]))
  return {
    responses: inOrder(
      resources,
      here,
      asked.map(each => outcomes.get(configResourceKey(each)) ?? NO_RESULT)
    )
  }
}

/** The controller learns of cordoned directories from a heartbeat (KIP-1066). Until then it would refuse a topic that a
 *  client creates right after it has uncordoned this broker. A stopping broker reports no such change. */
function areCordonsRegistered({ nodeId, metadata: { image }, partitions }: Needs): boolean {
  const broker = image.brokers.get(nodeId)
  if (broker === undefined || broker.fenced || broker.inControlledShutdown) return true
  return cordonedChange(image, broker, partitions.directories.cordoned) === null
}

/** Returns the same result for all resources. */
function refuseEach({ resources }: { readonly resources: readonly Named[] }, outcome: Outcome) {
  const outcomes = resources.map(() => outcome)
  return { responses: inOrder(resources, [], outcomes) }
}

/** Returns one result for each resource, in the order of the request. */
function inOrder(resources: readonly Named[], here: readonly (Outcome | null)[], decided: readonly Outcome[]) {
  let next = 0
  return resources.map(({ resourceType, resourceName }, index) => {
    const { errorCode, errorMessage } = here[index] ?? decided[next++]!
    return { errorCode, errorMessage, resourceType, resourceName }
  })
}
