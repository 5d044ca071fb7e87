// The result of looking up a partition for a request.
import type { LeaderEpoch } from '../../protocol/types.ts'
import type { Partition } from './partition/partition.ts'

/** If this broker leads the partition, errorCode is NONE. Otherwise errorCode is
 *  the error for the client. */
export type Located =
  | {
      readonly errorCode: 0
      readonly topic: string
      readonly partition: Partition
      readonly leaderId: number
      readonly leaderEpoch: LeaderEpoch
    }
  | {
      readonly errorCode: number
      readonly partition: null
      readonly topic: string
      readonly leaderId: number
      readonly leaderEpoch: LeaderEpoch
    }
