// Findings about damaged records that brokers have found on their disks. Pure.
import { waysPast } from '../../../protocol/damage-advice.ts'
import { plural } from '../quantities.ts'
import type { Finding } from './finding.ts'
import type { Status } from './observations.ts'

const RANGES_SHOWN = 3

export function damageFindings(statuses: readonly Pick<Status, 'nodeId' | 'integrity'>[]): readonly Finding[] {
  return statuses.flatMap(({ nodeId, integrity: [integrity] }) => {
    if (integrity === undefined) return []
    const { damaged, damagedCount, repairedCount } = integrity
    const findings = damaged.slice(0, RANGES_SHOWN).map((range): Finding => {
      const where = `offsets ${range.firstOffset} to ${range.lastOffset} of ${range.topic}:${range.partition}`
      if (range.reason === '') return { level: 'warning', text: `broker ${nodeId} is repairing the corrupt ${where}` }
      const text = `${where} are corrupt on broker ${nodeId}, and it has found no intact copy: ${range.reason}`
      return { level: 'problem', text, advice: waysPast(nodeId, range) }
    })
    if (damagedCount > RANGES_SHOWN) {
      const text = `broker ${nodeId} has ${plural(damagedCount - RANGES_SHOWN, 'more corrupt range')}`
      findings.push({ level: 'warning', text, advice: "its log events 'log-damaged' list them" })
    }
    if (repairedCount > 0) {
      findings.push({
        level: 'warning',
        text: `broker ${nodeId} has repaired ${plural(repairedCount, 'corrupt range')} of its logs since its start`,
        advice: `no record was lost, but check the disk and the memory of that machine; its log events 'log-repaired' name the files`
      })
    }
    return findings
  })
}

export function refusedLogFindings(statuses: readonly Pick<Status, 'nodeId' | 'refusedLogs'>[]): readonly Finding[] {
  return statuses.flatMap(({ nodeId, refusedLogs }) =>
    refusedLogs.map(
      ({ name, reason }): Finding => ({
        level: 'problem',
        text: `broker ${nodeId} cannot open its log of ${name}: ${reason.replace(`${name}: `, '')}`,
        advice:
          "start the brokers of the other replicas; if none leads then, 'moldau topic elect " +
          `${name.replace(/-(?=\d+$)/, ':')} --unclean' takes the best of their logs, which may lack the newest ` +
          `records, and broker ${nodeId} quarantines its files; without another replica, restore the log from a ` +
          'backup (docs/reference/backup-and-undelete.md)'
      })
    )
  )
}
