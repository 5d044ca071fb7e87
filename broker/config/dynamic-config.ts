// Applies dynamic broker settings as soon as they are committed to the metadata log (KIP-226). The dynamic settings of
// topics are applied in broker/partitions.

import { ResourceType } from '../../protocol/constants.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { givenMinIsrOf, isMinIsrStored, MIN_ISR } from '../../replication/metadata/min-isr.ts'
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

/** The min.insync.replicas in this node's file, environment or flags, or 0. */
export function givenMinIsr(config: BrokerConfig): number {
  return Number(config.sourcesOf(MIN_ISR).find(({ origin }) => origin === 'static')?.text ?? 0)
}

/** With eligible leader replicas, the whole cluster has one min.insync.replicas (KIP-966). The registration of a node
 *  raises it to the node's own value, and never lowers it. Call this once, after the metadata has been read. */
export function tellMinInsyncReplicas(
  config: BrokerConfig,
  image: MetadataImage,
  mayRaise: boolean,
  logger: Logger
): void {
  const asked = givenMinIsr(config)
  const tell = (reason: string): void => {
    const warning = `${MIN_ISR}=${asked} has no effect: ${reason}; to change it: moldau config set broker ${MIN_ISR}=${asked}`
    logger.warn({ warning }, 'settings')
  }
  const without = [...image.brokers.values()].find(each => each.brokerId !== config.nodeId && givenMinIsrOf(each) === 0)
  const holds = Number(config.clusterDefaults.get(MIN_ISR) ?? asked)
  if (asked === 0 || (asked > holds && mayRaise)) return
  if (asked !== holds) tell(`the cluster-wide setting is ${holds}`)
  else if (asked === 1 && without !== undefined && !isMinIsrStored(image))
    tell(`the default applies while broker ${without.brokerId} does not have this setting too`)
}
