// Sends the steps of a restore to the controller (replication/controller/restore.ts).
import { MoldauError } from '../../../../protocol/failure.ts'
import type { RestoredEntry, RestoredTopic, RestoreStep } from '../../../../replication/controller/restore.ts'
import { stepRequest } from '../../../controller/steps.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'

/** Keeps a step far below the size limit of a batch of the metadata log. */
const ENTRIES_PER_STEP = 100

/** Returns the controller's refusals. */
export async function takeStep(o: BackupParts, job: Job, step: RestoreStep): Promise<readonly string[]> {
  job.check()
  const response = await o.channel.alterPartition(stepRequest(o, 'restoreStep', step))
  return response.restoreRefusals ?? ['the active controller runs Apache Kafka, which cannot restore']
}

export async function createTopic(
  o: BackupParts,
  job: Job,
  topic: RestoredTopic,
  all: readonly RestoredEntry[]
): Promise<void> {
  for (const entries of slicesOf(all, ENTRIES_PER_STEP))
    refuse(await takeStep(o, job, { kind: 'entries', topicId: topic.topicId, entries }))
  const isOfRegistry = topic.name === o.config.get('moldau.schema.registry.topic')
  const failover = isOfRegistry ? { schemaFailoverMs: Math.floor(o.clock.nowMs()) } : {}
  refuse(await takeStep(o, job, { kind: 'topic', topic: { ...topic, ...failover } }))
}

export function refuse(refusals: readonly string[]): void {
  if (refusals.length > 0) throw new MoldauError('ERR_REQUEST_FAILED', refusals[0]!)
}

export function slicesOf<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size))
}
