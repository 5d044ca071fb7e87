// The jobs of queues.tgz, and a worker for the queues of all archives.
import type { Job, QueueOptions } from '../../../clients/queue/index.ts'
import { until } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'
import { required } from '../package.ts'

/** The even offsets have one key, whose first job has failed once. The odd ones have other keys, and are finished. */
export const ORDERS = 1200
/** The even offsets are finished. The odd ones have failed once, and are due unless they are postponed. */
export const MAILS = 6000
export const isPostponed = (offset: number): boolean => offset % 1000 === 1

const GROUPS = { orders: 'kitchen', mails: 'post', reminders: 'alarm', scans: 'office', calls: 'phone' }
export type QueueTopic = keyof typeof GROUPS

export function queueOf({ bootstrap }: Broker, topic: QueueTopic, options: Partial<QueueOptions> = {}) {
  const defaults = { group: GROUPS[topic], bootstrap, concurrency: 200, onWarning() {} }
  return required('moldau/queue').queue(topic, { ...defaults, ...options })
}

/** Closes the queue when it has had `count` jobs. Returns `offset#deliveryCount` of each. */
export async function work(
  jobs: ReturnType<typeof queueOf>,
  count: number,
  handle = (_: Job): unknown => null
): Promise<string[]> {
  const seen: string[] = []
  const running = jobs.run(job => {
    seen.push(`${job.offset}#${job.deliveryCount}`)
    return handle(job)
  })
  await Promise.race([running, until(() => seen.length >= count, `${count} jobs`)]).finally(() => jobs.close())
  return seen
}
