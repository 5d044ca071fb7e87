// Findings about quarantined data: records that replicas have truncated, and whole logs. Pure.
import { bytesText, plural } from '../quantities.ts'
import type { Finding } from './finding.ts'
import type { Status } from './observations.ts'

export function truncatedRecordFindings(
  statuses: readonly Pick<Status, 'nodeId' | 'truncatedRecords'>[]
): readonly Finding[] {
  return statuses.flatMap(({ nodeId, truncatedRecords }) =>
    truncatedRecords.map(({ count, bytes, newest }) => {
      const where = count === 1 ? newest : `${newest} and ${plural(count - 1, 'more directory', 'more directories')}`
      return {
        level: 'warning',
        text: `broker ${nodeId} keeps ${bytesText(bytes)} of possibly acknowledged records that an election has removed, in ${where}`,
        advice: `see 'moldau quarantine list --broker ${nodeId}', export what you need, and then remove them (docs/troubleshooting/quarantine.md)`
      }
    })
  )
}

export function supersededLogFindings(statuses: readonly Status[]): readonly Finding[] {
  return statuses
    .filter(each => each.supersededLogs > 0)
    .map(({ nodeId, supersededLogs }) => ({
      level: 'warning',
      text: `broker ${nodeId} has run apart from this cluster on an empty or old disk, and keeps ${plural(supersededLogs, 'log')} of that time; records that it acknowledged then are only there`,
      advice: `see 'moldau quarantine list --kind superseded', export what you need, and then remove them (docs/troubleshooting/restored-node.md)`
    }))
}

export function uncommittedTruncationFindings(statuses: readonly Status[]): readonly Finding[] {
  return statuses
    .filter(each => each.uncommittedTruncations > 0)
    .map(({ nodeId, uncommittedTruncations }) => ({
      level: 'ok',
      text: `broker ${nodeId} keeps ${plural(uncommittedTruncations, 'directory', 'directories')} of uncommitted records from an outage; 'moldau quarantine list' shows them`
    }))
}

/** No warning, because a rebuild leaves such a log too. But nothing ever deletes them. */
export function strayLogFindings(statuses: readonly Status[]): readonly Finding[] {
  return statuses
    .filter(each => each.strayLogs > 0)
    .map(({ nodeId, strayLogs }) => ({
      level: 'ok',
      text: `broker ${nodeId} keeps ${plural(strayLogs, 'unused log')} (*-stray), which retention does not delete; 'moldau quarantine list --kind replica' shows the sizes`
    }))
}
