// Applies dynamic broker settings as soon as they are committed to the metadata log (KIP-226). The dynamic settings of
// topics are applied in broker/partitions.
import { ResourceType } from '../../protocol/constants.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Logger } from '../runtime/logger.ts'
import type { BrokerConfig } from './config.ts'

export function followDynamicConfig(
  config: BrokerConfig,
  metadata: Pick<MetadataCache, 'image' | 'onChange'>,
  logger: Logger
): void {
  let told: readonly string[] = []
  const apply = () => {
    const ofBroker = metadata.image.configs(ResourceType.BROKER, String(config.nodeId))
    const ofCluster = metadata.image.configs(ResourceType.BROKER, '')
    const refusals = config.applyDynamic(ofBroker, ofCluster)
    for (const refusal of refusals) if (!told.includes(refusal)) logger.warn({ complaint: refusal }, 'setting-left-out')
    told = refusals
  }
  apply()
  metadata.onChange((_, delta) => {
    for (const { resourceType, resourceName } of delta.configs) {
      if (resourceType !== ResourceType.BROKER || (resourceName !== '' && resourceName !== String(config.nodeId)))
        continue
      apply()
      return
    }
  })
}

/**
 * Warns if min.insync.replicas in this node's file differs from the value of the cluster. With eligible leader
 * replicas, the whole cluster has only one value (KIP-966), and the value in the file is used only at the first start
 * of the cluster. Call this once, after the metadata has been read.
 */
export function tellMinInsyncReplicas(config: BrokerConfig, logger: Logger): void {
  const key = 'min.insync.replicas'
  const asked = config
    .sourcesOf(key)
    .find(({ origin }) => origin === 'static')
    ?.text.trim()
  const holds = config.clusterDefaults.get(key)?.trim()
  if (asked === undefined || holds === undefined || Number(asked) === Number(holds)) return
  const warning =
    `${key}=${asked} has no effect: the cluster-wide setting is ${holds}; ` +
    `to change it: moldau config set broker ${key}=${asked}`
  logger.warn({ warning }, 'settings')
}
