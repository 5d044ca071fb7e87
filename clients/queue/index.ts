// `moldau/queue`: the worker without the broker, for applications and their bundlers.

export type { Backoff } from '../cluster/retry-delay.ts'
export type { TopicRecord } from '../operations/records/topic-record.ts'
export type { AddOptions, Job, JobPosition, NewJob, Queue, ReleaseOptions } from './job.ts'
export type { QueueOptions } from './options.ts'
export { queue } from './queue.ts'
