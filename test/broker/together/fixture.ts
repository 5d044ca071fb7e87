// Short ways to use the features that the tests of this folder combine.

import { ResponseError } from '../../../clients/operations/requests/remote.ts'
import { queue } from '../../../clients/queue/queue.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { until } from '../../harness/waiting.ts'
import type { Site } from '../features/backup/fixture.ts'

export const WORKERS = { type: 'group', name: 'workers' } as const
export const VALIDATED = { 'confluent.value.schema.validation': 'true' }
export const TAKES_LETTERS = { 'errors.deadletterqueue.group.enable': 'true' }
export const SENDS_LETTERS = {
  'errors.deadletterqueue.topic.name': 'dlq.jobs',
  'errors.deadletterqueue.copy.record.enable': 'true'
}

/** Settles the next job of `WORKERS`, and returns it as `offset value`. */
export async function work(site: Site, topic: string, outcome: 'accept' | 'reject' = 'accept'): Promise<string | null> {
  for await (const job of queue(topic, { group: WORKERS.name, bootstrap: site.cluster.bootstrap })) {
    await job[outcome]()
    return `${job.offset} ${job.text}`
  }
  return null
}

/** For each client id without a quota of its own. */
export async function setQuotas(site: Site, quotas: Readonly<Record<string, number>>): Promise<void> {
  const ops = Object.entries(quotas).map(([key, value]) => ({ key, value }))
  await site.remote.any(alterClientQuotas, {
    entries: [{ entity: [{ entityType: 'client-id', entityName: null }], ops }]
  })
  await until(() => site.all.every(each => each.metadata.image.clientQuotas.size > 0), 'the quotas')
}

export function partitionOf(site: Site, topic: string) {
  return site.services.metadata.image.topicsByName.get(topic)!.partitions[0]!
}

export async function beginMove({ remote }: Site, name: string, replicas: number[]): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas }] }]
  const { responses } = await remote.any(alterPartitionReassignments, { topics, timeoutMs: 30_000 })
  const { errorCode } = responses[0]!.partitions[0]!
  if (errorCode !== 0) throw new ResponseError(errorCode, name)
}

export async function move(site: Site, topic: string, replicas: number[]): Promise<void> {
  await beginMove(site, topic, replicas)
  await until(() => partitionOf(site, topic).replicas.join() === replicas.join(), `${topic} has moved`)
}
