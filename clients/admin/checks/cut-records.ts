// Findings about records that replicas have truncated and set aside, because they may have been acknowledged. Pure.
import { bytesText, plural } from '../quantities.ts'
import type { Finding } from './finding.ts'
import type { Status } from './observations.ts'

export function cutRecordFindings(statuses: readonly Pick<Status, 'nodeId' | 'cutRecords'>[]): readonly Finding[] {
  return statuses.flatMap(({ nodeId, cutRecords }) =>
    cutRecords.map(({ count, bytes, newest }) => {
      const where = count === 1 ? newest : `${newest} and ${plural(count - 1, 'more directory', 'more directories')}`
      return {
        level: 'warning',
        text: `broker ${nodeId} keeps ${bytesText(bytes)} of possibly acknowledged records that an election has removed, in ${where}`,
        advice: `read them on that machine with 'moldau dump DIRECTORY', write again what you need, and delete the directory`
      }
    })
  )
}
