// Reports the groups that are stuck or have lost records, each with its cause.

import { listed } from '../../../protocol/listing.ts'
import { allVerdicts } from '../group-troubles/verdicts.ts'
import type { NamedTrouble } from '../group-troubles/wording.ts'
import { plural } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'
import type { Finding } from './finding.ts'

const GROUPS_SHOWN = 20

export async function checkStuckGroups(remote: Remote): Promise<readonly Finding[]> {
  return troubleFindings([...(await allVerdicts(remote))].map(([group, { troubles }]) => ({ group, troubles })))
}

export function troubleFindings(
  groups: readonly { readonly group: string; readonly troubles?: readonly NamedTrouble[] }[]
): readonly Finding[] {
  const troubled = groups.filter(each => each.troubles?.length).sort((a, b) => (a.group < b.group ? -1 : 1))
  const findings = troubled
    .slice(0, GROUPS_SHOWN)
    .flatMap(({ group, troubles = [] }) =>
      troubles.map(({ text, advice }): Finding => ({ level: 'warning', text, advice, about: { group } }))
    )
  const others = troubled.slice(GROUPS_SHOWN).map(each => each.group)
  if (others.length === 0) return findings
  const text = `${plural(others.length, 'more group has', 'more groups have')} troubles: ${listed(others)}`
  return [...findings, { level: 'warning', text, advice: 'to see them all, run moldau group list' }]
}
