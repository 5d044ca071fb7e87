// What kafkajs's tests import in place of its cluster, producer, consumer and admin. Their cluster is the one that an
// assigner gets. This file runs inside jest.
import { Kafka } from 'kafkajs'
import { createAdmin as ownAdmin } from '../../../clients/kafkajs/admin/admin.ts'
import { Cluster as OwnCluster } from '../../../clients/kafkajs/cluster.ts'
import { createConsumer as ownConsumer } from '../../../clients/kafkajs/consumer/consumer.ts'
import { plugInCluster } from '../../../clients/kafkajs/hooks/plug-in-cluster.ts'
import { createProducer as ownProducer } from '../../../clients/kafkajs/producer/producer.ts'
import { type Offsets, Siblings } from '../../../clients/kafkajs/siblings.ts'
import { applyMocksOf } from './mocked-requests.ts'

type Options = ConstructorParameters<typeof OwnCluster>[0] & { offsets?: Map<string, Offsets> }

/** Both clusters have these methods, so a spy on the test's cluster can see the calls of our client. */
const SHARED = ['disconnect', 'refreshMetadataIfNecessary', 'committedOffsets', 'markOffsetAsCommitted'] as const
const owners = new WeakMap<object, OwnCluster>()

export function Cluster({ offsets = new Map(), ...options }: Options): object {
  // Tests share this map between clusters.
  const offsetsOf = (groupId: string) => offsets.get(groupId) ?? offsets.set(groupId, {}).get(groupId)!
  const own = new OwnCluster({ ...options, siblings: Object.assign(new Siblings(), { offsetsOf }) })
  const visible = plugInCluster(own)
  for (const name of SHARED) {
    Reflect.set(visible, name, own[name].bind(own))
    Reflect.set(own, name, (...args: unknown[]) => Reflect.apply(Reflect.get(visible, name), visible, args))
  }
  // Tests replace the metadata.
  Object.defineProperty(own.brokerPool, 'metadata', {
    set: value => Object.defineProperty(own.brokerPool, 'metadata', { value, writable: true })
  })
  // Two tests get the ids of the brokers here.
  Object.assign(own.brokerPool, { seedBroker: { metadata: () => own.metadata() } })
  applyMocksOf(visible)
  owners.set(visible, own)
  return visible
}

/** For the tests that pass no real cluster. */
const unused = () => new OwnCluster({ brokers: [], logger: new Kafka({ brokers: [] }).logger() })

function onOwnCluster<Given extends { cluster: OwnCluster }>(create: (options: Given) => object) {
  return (options: Given): object => create({ ...options, cluster: owners.get(options.cluster) ?? unused() })
}

export const createProducer = onOwnCluster(ownProducer)
export const createConsumer = onOwnCluster(ownConsumer)
export const createAdmin = onOwnCluster(ownAdmin)
