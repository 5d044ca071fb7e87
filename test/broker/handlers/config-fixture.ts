// The services that the handlers for settings need: a real metadata image, and a controller that applies each change
// immediately.

import { loadConfig } from '../../../broker/config/config.ts'
import { followDynamicConfig } from '../../../broker/config/dynamic-config.ts'
import { rulesOf } from '../../../broker/controller/rules.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { onIncrementalAlterConfigs } from '../../../broker/handlers/cluster/alter-configs.ts'
import { onDescribeConfigs } from '../../../broker/handlers/cluster/describe-configs.ts'
import { limitsOf } from '../../../broker/limits/limits.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { decideAlterConfigs, decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import type { Decision } from '../../../replication/controller/decision.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { recordAt } from '../../../replication/metadata/records.ts'

export const SET = 0

/** Creates the services, with a topic `orders`. */
export function worldOf(...set: string[]) {
  const { config } = loadConfig({ set })
  const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const broker = recordAt(30, 'RegisterBrokerRecord', {
    brokerId: 1,
    incarnationId: 'cccccccccccccccccccccA',
    brokerEpoch: 1
  })
  metadata.commit([broker, recordAt(30, 'TopicRecord', { name: 'orders', topicId: 'bbbbbbbbbbbbbbbbbbbbbA' })], 2)
  const lines: { msg: string; complaint?: string }[] = []
  const logger = createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line)) } })
  followDynamicConfig(config, metadata, logger)
  const rules = () =>
    rulesOf(config, systemRandom, { hasRoom: () => true, isRefused: () => false, loadOf: () => 0 }, [])
  const commit = <T>({ records, response }: Decision<T>): T => {
    metadata.commit(records, metadata.endOffset + records.length)
    return response
  }
  const controller = {
    incrementalAlterConfigs: async (
      resources: Parameters<typeof decideIncrementalAlterConfigs>[1],
      validateOnly: boolean
    ) => commit(decideIncrementalAlterConfigs(metadata.image, resources, validateOnly, rules())),
    alterConfigs: async (resources: Parameters<typeof decideAlterConfigs>[1], validateOnly: boolean) =>
      commit(decideAlterConfigs(metadata.image, resources, validateOnly, rules()))
  }
  const channel = {
    forwardRequest: (_api: unknown, _request: unknown, _context: unknown, here: () => unknown) => here()
  }
  const services = {
    config,
    metadata,
    controller,
    channel,
    logger,
    limits: limitsOf({ config, clock: systemClock, logger }),
    nodeId: 1,
    tiering: { access: { tieringRefusal: () => null } },
    clock: systemClock,
    random: systemRandom
  } as unknown as Services
  const context = { apiVersion: 4, listener: 'broker' } as RequestContext

  async function describe(resourceType: number, resourceName: string, keys: string[] | null = null) {
    const response = await onDescribeConfigs.handle(
      {
        resources: [{ resourceType, resourceName, configurationKeys: keys }],
        includeSynonyms: true,
        includeDocumentation: true
      } as never,
      context,
      services
    )
    const result = response!.results![0]!
    return { ...result, byName: new Map(result.configs!.map(each => [each.name!, each])) }
  }
  async function change(
    resourceType: number,
    resourceName: string,
    configs: [string, number, string | null][],
    validateOnly = false
  ) {
    const resource = {
      resourceType,
      resourceName,
      configs: configs.map(([name, configOperation, value]) => ({ name, configOperation, value }))
    }
    const response = await onIncrementalAlterConfigs.handle(
      { resources: [resource], validateOnly } as never,
      context,
      services
    )
    return response!.responses![0]!
  }
  return { config, metadata, services, context, describe, change, logger, lines }
}
