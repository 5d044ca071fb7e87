// `moldau/queue`: the worker without the broker, for applications and their bundlers.
export type { TopicRecord } from '../records/topic-record.ts'
export type { Job, Queue } from './job.ts'
export type { QueueOptions } from './options.ts'
export { queue } from './queue.ts'
