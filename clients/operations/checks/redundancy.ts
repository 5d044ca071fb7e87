// Findings about a cluster that works, but tolerates fewer failures than its nodes would allow. Pure.
import { plural } from '../quantities.ts'
import { LOST_CONTACT_MS } from './conditions.ts'
import type { Finding } from './finding.ts'
import { type QuorumReading, type Status, type Survey, statusesOf, unheardMs } from './observations.ts'

type Redundancy = Status['redundancy'][number]

/** The smallest quorum that tolerates a failure. */
export const TOLERANT_VOTERS = 3

export function redundancyFindings(survey: Survey): readonly Finding[] {
  const [newest] = statusesOf(survey)
    .toSorted((a, b) => b.metadataOffset - a.metadataOffset)
    .flatMap(each => each.redundancy)
  if (newest === undefined) return []
  const { quorum } = survey
  const findings = quorum === null || quorum === 'denied' ? [] : missingVoters(quorum, newest)
  if (newest.loweredTopics > 0) {
    findings.push({
      level: 'warning',
      text: `the quorum recovery has lowered min.insync.replicas of ${plural(newest.loweredTopics, 'topic')}, so a new record may have only one copy`,
      advice:
        "start the lost nodes with empty directories, or run 'moldau cluster replace'; the setting is restored when enough replicas are in sync"
    })
  }
  return findings
}

function missingVoters(quorum: QuorumReading, { expectedVoters, controllerIds }: Redundancy): Finding[] {
  const voters = quorum.currentVoters.map(each => each.replicaId)
  const available = controllerIds.filter(id => !voters.includes(id) && unheardMs(quorum, id)! < LOST_CONTACT_MS)
  // A single voter without further controllers is a choice. Two voters only double the risk.
  const shouldTolerate = voters.length > 1 || voters.length + available.length >= TOLERANT_VOTERS
  const expected = Math.max(expectedVoters, shouldTolerate ? TOLERANT_VOTERS : 0)
  const missing = expected - voters.length
  if (missing <= 0) return []
  const steps = available.slice(0, missing).map(id => `moldau quorum add ${id}`)
  if (steps.length < missing)
    steps.push(`start ${plural(missing - steps.length, 'more controller')}, and run 'moldau quorum add NODE' for each`)
  const state =
    voters.length === 1
      ? `node ${voters[0]} is the only voter`
      : `the quorum has ${voters.length} voters instead of ${expected}`
  const text = `${state}: the failure of ${plural(Math.ceil(voters.length / 2), 'voter')} leaves the cluster without a controller`
  return [{ level: 'warning', text, advice: steps.join('; ') }]
}
