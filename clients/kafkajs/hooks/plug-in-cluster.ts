// The `cluster` that a partition assigner gets. Its metadata is that of the consumer. The interface also returns the
// broker objects of kafkajs, so an assigner that asks for one gets connections of stock kafkajs.
import type * as Public from 'kafkajs'
import StockCluster from 'kafkajs/src/cluster/index.js'

type Delegated = Pick<
  Public.Cluster,
  | 'addMultipleTargetTopics'
  | 'connect'
  | 'disconnect'
  | 'isConnected'
  | 'metadata'
  | 'refreshMetadata'
  | 'refreshMetadataIfNecessary'
>

export interface HookedCluster extends Delegated {
  readonly options: { readonly isolationLevel?: number | undefined }
  readonly brokerPool: { readonly metadata: Public.BrokerMetadata | null }
  readonly targetTopics: Set<string>
  /** Each is called once, at the next `disconnect`. */
  readonly onDisconnect: Set<() => Promise<void>>
  getNodeIds(): string[]
  expireMetadata(): void
  committedOffsets(group: { groupId: string }): object
  markOffsetAsCommitted(commit: { groupId: string; topic: string; partition: number; offset: string }): void
}

export function plugInCluster(own: HookedCluster): Public.Cluster {
  let stock: Public.Cluster | undefined
  const disconnectStock = async (): Promise<void> => await stock?.disconnect()
  const connected = async (): Promise<Public.Cluster> => {
    stock ??= new StockCluster(own.options) as Public.Cluster
    own.onDisconnect.add(disconnectStock)
    await stock.connect()
    await stock.refreshMetadataIfNecessary()
    return stock
  }
  const methods: Partial<Public.Cluster> & Pick<HookedCluster, 'committedOffsets' | 'markOffsetAsCommitted'> = {
    addMultipleTargetTopics: topics => own.addMultipleTargetTopics(topics),
    connect: () => own.connect(),
    disconnect: () => own.disconnect(),
    isConnected: () => own.isConnected(),
    metadata: (...args) => own.metadata(...args),
    refreshMetadata: () => own.refreshMetadata(),
    refreshMetadataIfNecessary: () => own.refreshMetadataIfNecessary(),
    committedOffsets: group => own.committedOffsets(group),
    markOffsetAsCommitted: commit => own.markOffsetAsCommitted(commit),
    removeBroker: () => own.expireMetadata(),
    getNodeIds: () => own.getNodeIds() as never,
    findBroker: async node => (await connected()).findBroker(node),
    findControllerBroker: async () => (await connected()).findControllerBroker(),
    findGroupCoordinator: async group => (await connected()).findGroupCoordinator(group),
    findGroupCoordinatorMetadata: async group => (await connected()).findGroupCoordinatorMetadata(group)
  }
  // The inherited methods need only these fields and the methods above.
  const { brokerPool, targetTopics, options } = own
  const fields = { brokerPool, targetTopics, isolationLevel: options.isolationLevel }
  return Object.assign(Object.create(StockCluster.prototype), fields, methods)
}
