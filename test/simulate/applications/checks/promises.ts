// What the manual promises to an application, and the error for a broken promise.

export const PROMISES = {
  'send-stored': 'an acknowledged record is at its offset; unless idempotence is off, once and in order',
  'nothing-skipped': 'a group handles each record since its start, writes it as a dead letter, or logs its loss',
  'work-resumes': 'soon after a fault or a deploy, a group handles its records again',
  'exactly-once': 'a transactional service writes one result for each record, and aborted records are not read',
  'owner-commits': "a group's offset moves back only if the partition's owner or an administrator asks for that",
  'seek-obeyed': "after an owner's seek, the next record is the one that it has sought",
  'position-kept': 'a reader without commits goes back only once for each seek',
  'one-handler': 'a partition has one handler at a time, unless its member was cut off or has outlasted a timeout',
  'consumer-survives': 'a consumer ends for good only for a reason that the manual lists',
  'topics-paired': 'round robin gives the same partition of equally large topics to one member',
  'replay-whole': 'a replay yields exactly its range, in order, or it throws',
  'consume-whole': '`moldau consume` prints each record of its range in order, reports its deletion, or fails',
  'jobs-done': 'no job runs early; each succeeds, becomes a dead letter, or without those is reported as discarded',
  'calls-settle': 'each call settles in its stated time',
  'calls-succeed': 'a valid call succeeds, unless faults have outlasted its retries or its deadline',
  'attempts-bounded': 'a client backs off while its connections or logins fail',
  'failure-logged': 'a lasting failure is logged',
  'status-true': 'the lag in status() is at most a few seconds old',
  'nothing-left': 'after disconnect(), no socket or timer is left; after all expiries, no group or transactional id',
  'no-crash': 'nothing throws outside the calls of the application'
} as const

export type PromiseName = keyof typeof PROMISES

export class Broken extends Error {
  readonly promise: PromiseName

  constructor(promise: PromiseName, message: string) {
    super(`${promise}: ${message}`)
    this.promise = promise
  }
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
