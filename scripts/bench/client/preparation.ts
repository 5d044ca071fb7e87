// The requests that prepare a benchmark row: they find leaders and coordinators, and create and delete topics. They
// work with any cluster, because each request goes to the broker that Metadata names.

import { pause } from '../../../clients/cluster/pause.ts'
import { decodeResponse, encodeRequest } from '../../../protocol/frame.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Nodes } from '../workload.ts'
import { Pipe } from './pipe.ts'

const TIMEOUT_MS = 60_000
const IN_SYNC_MS = 180_000
export const COORDINATOR_ERRORS = new Set([14, 15, 16])

/** Sends one request and decodes its response. */
export function ask<A extends Api>(pipe: Pipe, api: A, version: number, body: RequestDraft<A>): Promise<ResponseOf<A>> {
  return new Promise((resolve, reject) => {
    pipe.send(encodeRequest(api, version, 1, 'bench', body), frame => {
      try {
        resolve(decodeResponse(api, version, Buffer.from(frame)).body)
      } catch (error) {
        reject(error)
      }
    })
  })
}

/** Repeats `attempt` as long as it returns null. Throws after the timeout. */
export async function untilDone<T>(what: string, attempt: () => Promise<T | null>, limitMs = TIMEOUT_MS): Promise<T> {
  const end = performance.now() + limitMs
  for (;;) {
    const result = await attempt()
    if (result !== null) return result
    if (performance.now() > end) throw new Error(`${what}: not within ${limitMs / 1000} s`)
    await pause(10)
  }
}

/** Waits until all brokers know each other and every replica is in sync. */
export async function untilInSync({ places, watch }: Pick<Nodes, 'places' | 'watch'>): Promise<void> {
  const attempt = async () => {
    const views = await Promise.all(places.map(place => watch.view(place)))
    const isInSync = views.every(
      view =>
        view !== null &&
        view.brokers.length === places.length &&
        view.partitions.every(each => each.leaderId >= 0 && each.isr.length === each.replicas.length)
    )
    if (isInSync) return true
    await pause(100)
    return null
  }
  await untilDone('all replicas in sync', attempt, IN_SYNC_MS)
}

export interface Topic {
  readonly name: string
  /** The address (host:port) of each partition's leader. */
  readonly leaders: readonly string[]
}

let topics = 0

export class ClusterAdmin {
  readonly pipe: Pipe

  private constructor(pipe: Pipe) {
    this.pipe = pipe
  }

  static async open(bootstrap: string): Promise<ClusterAdmin> {
    return new ClusterAdmin(await Pipe.open(bootstrap))
  }

  close(): void {
    this.pipe.close()
  }

  async createTopic(
    numPartitions: number,
    configs: Readonly<Record<string, string>> = {},
    replicas = 1
  ): Promise<Topic> {
    const name = `bench-${process.pid}-${topics++}`
    await this.createTopics([name], numPartitions, configs, replicas)
    return await this.topic(name, numPartitions)
  }

  async createTopics(
    names: readonly string[],
    numPartitions: number,
    configs: Readonly<Record<string, string>> = {},
    replicas = 1
  ) {
    const made = await ask(this.pipe, createTopics, 5, {
      topics: names.map(name => ({
        name,
        numPartitions,
        replicationFactor: replicas,
        // With a short delay, the files of this topic are deleted soon after the measurement.
        configs: Object.entries({ 'file.delete.delay.ms': '500', ...configs }).map(([key, value]) => ({
          name: key,
          value
        }))
      })),
      timeoutMs: TIMEOUT_MS
    })
    const refused = made.topics.find(each => each.errorCode !== 0)
    if (refused) throw new Error(`could not create the topic: error ${refused.errorCode}, ${refused.errorMessage}`)
  }

  /** Resolves when every partition has a leader. */
  async topic(name: string, numPartitions: number): Promise<Topic> {
    return await untilDone(`leaders of ${name}`, async () => {
      const { brokers, topics: found } = await ask(this.pipe, metadata, 7, { topics: [{ name }] })
      const places = new Map(brokers.map(each => [each.nodeId, `${each.host}:${each.port}`]))
      const partitions = [...(found[0]?.partitions ?? [])].sort((a, b) => a.partitionIndex - b.partitionIndex)
      const leaders = partitions.map(each => (each.errorCode === 0 ? places.get(each.leaderId) : undefined))
      if (leaders.length !== numPartitions || leaders.includes(undefined)) return null
      return { name, leaders: leaders as string[] }
    })
  }

  async deleteTopics(names: readonly string[]): Promise<void> {
    const { responses } = await ask(this.pipe, deleteTopics, 5, {
      topicNames: [...names],
      timeoutMs: TIMEOUT_MS
    })
    const refused = responses.find(each => each.errorCode !== 0)
    if (refused) throw new Error(`topic not deleted: error ${refused.errorCode}`)
    // Soft-deleted topics would fill the disk during the next measurements. Kafka ignores the field.
    for (const name of names) await ask(this.pipe, describeCluster, 0, { undeleteRequest: [{ action: 'purge', name }] })
  }

  /** Returns the address (host:port) of a group's coordinator. With key type 1, `key` is a transactional id instead of
   *  a group id. */
  async coordinator(key: string, keyType = 0): Promise<string> {
    return await untilDone(`coordinator of ${key}`, async () => {
      const found = await ask(this.pipe, findCoordinator, 2, { key, keyType })
      if (found.errorCode === 0) return `${found.host}:${found.port}`
      if (COORDINATOR_ERRORS.has(found.errorCode)) return null
      throw new Error(`no coordinator: error ${found.errorCode}`)
    })
  }
}

export async function tearDown(
  cluster: ClusterAdmin,
  pipes: readonly Pipe[],
  topics: readonly string[]
): Promise<void> {
  for (const pipe of pipes) pipe.close()
  await cluster.deleteTopics(topics)
  cluster.close()
}
