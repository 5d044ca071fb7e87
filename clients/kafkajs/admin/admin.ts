// The admin client's interface. A stock admin that cannot send requests provides the events and the logger, and checks
// the arguments, so that applications see the errors of kafkajs.
import type { Logger, RetryOptions } from 'kafkajs'
import type { Requests } from '../../cluster/requests.ts'
import type { Cluster } from '../cluster.ts'
import { plainAdmin } from '../hooks/internals.ts'
import type { ExtendedAdmin } from '../types.ts'
import { createAcls, deleteAcls, describeAcls } from './acls.ts'
import { Calls } from './calls.ts'
import { alterConfigs, describeConfigs, incrementalAlterConfigs } from './configs.ts'
import { deleteOffsets, fetchOffsets, resetOffsets, setOffsets } from './group-offsets.ts'
import { deleteGroups, describeGroups, listGroups } from './groups.ts'
import { describeCluster, fetchTopicMetadata, listTopics } from './metadata.ts'
import { alterPartitionReassignments, listPartitionReassignments } from './reassignments.ts'
import { deleteTopicRecords, fetchTopicOffsets, fetchTopicOffsetsByTimestamp } from './topic-offsets.ts'
import { createPartitions, createTopics, deleteTopics } from './topics.ts'

export interface AdminOptions {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly instrumentationEmitter?: object
  readonly retry?: RetryOptions
}

/** Ends a stock method at its first use of the cluster, which follows its checks. */
const ARGUMENTS_ARE_VALID = Symbol('the arguments are valid')

export function createAdmin(options: AdminOptions): ExtendedAdmin {
  const calls = new Calls(options.cluster, options.retry)
  const cluster = withoutRequests({ connect: () => options.cluster.connect(), disconnect: () => calls.disconnect() })
  const stock = plainAdmin({ ...options, cluster })
  const method =
    <Args extends unknown[], Result>(
      own: (requests: Requests, ...args: Args) => Promise<Result>,
      check?: (...args: NoInfer<Args>) => Promise<unknown>
    ) =>
    (...args: Args): Promise<Result> =>
      calls.run(async requests => {
        await check?.(...args).catch(error => {
          if (error !== ARGUMENTS_ARE_VALID) throw error
        })
        return await own(requests, ...args)
      })
  return {
    ...stock,
    describeCluster: method(describeCluster),
    listTopics: method(listTopics),
    fetchTopicMetadata: method(fetchTopicMetadata, stock.fetchTopicMetadata),
    createTopics: method(createTopics, stock.createTopics),
    // Contrary to the types of kafkajs, there is no result.
    createPartitions: method(createPartitions, stock.createPartitions) as never,
    deleteTopics: method(deleteTopics, stock.deleteTopics),
    fetchTopicOffsets: method(fetchTopicOffsets, stock.fetchTopicOffsets),
    fetchTopicOffsetsByTimestamp: method(fetchTopicOffsetsByTimestamp, stock.fetchTopicOffsetsByTimestamp),
    deleteTopicRecords: method(
      (requests, given) => deleteTopicRecords(requests, given, stock.logger()),
      stock.deleteTopicRecords
    ),
    listGroups: method(listGroups),
    describeGroups: method(describeGroups),
    deleteGroups: method(deleteGroups, stock.deleteGroups),
    fetchOffsets: method(fetchOffsets, stock.fetchOffsets),
    setOffsets: method(setOffsets, stock.setOffsets),
    resetOffsets: method(resetOffsets, stock.resetOffsets),
    deleteOffsets: method(deleteOffsets, given =>
      stock.resetOffsets({ groupId: given?.groupId, topic: given?.topic, earliest: false })
    ),
    describeConfigs: method(describeConfigs, stock.describeConfigs),
    alterConfigs: method(alterConfigs, stock.alterConfigs),
    incrementalAlterConfigs: method(incrementalAlterConfigs),
    describeAcls: method(describeAcls, stock.describeAcls),
    createAcls: method(createAcls, stock.createAcls),
    deleteAcls: method(deleteAcls, stock.deleteAcls),
    listPartitionReassignments: method(listPartitionReassignments, stock.listPartitionReassignments),
    alterPartitionReassignments: method(alterPartitionReassignments, stock.alterPartitionReassignments)
  }
}

function withoutRequests(allowed: object): object {
  const end = (): never => {
    throw ARGUMENTS_ARE_VALID
  }
  return new Proxy(allowed, { get: (_, name) => Reflect.get(allowed, name) ?? end })
}
