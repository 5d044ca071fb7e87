// Asks every broker what stands in the way of a rollback. Whatever cannot be checked makes the rollback unsafe.

import type { RollbackFinding } from '../../broker/features/rollback/releases.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { PREVIOUS_RELEASE } from '../../protocol/previous-release.ts'
import type { NodeState } from './checks/conditions.ts'
import { diagnose } from './checks/index.ts'
import type { Remote } from './requests/remote.ts'
import { commandText } from './shell-command.ts'

export interface RollbackReport {
  readonly release: string
  readonly isSafe: boolean
  readonly findings: readonly (Pick<RollbackFinding, 'level' | 'text'> & {
    readonly advice: string | null
    readonly commands: readonly string[]
  })[]
}

const ORDER = ['unchecked', 'blocker', 'note']
const DENIED: RollbackFinding = {
  level: 'unchecked',
  text: 'the check needs Describe and DescribeConfigs on the cluster'
}

const outage = (text: string): RollbackFinding => ({ level: 'unchecked', text, commands: [['doctor']] })

export async function checkRollback(remote: Remote, silenceMs?: number): Promise<RollbackReport> {
  const { nodes, hasController } = await diagnose(remote, silenceMs)
  const ofNodes = await Promise.all(nodes.map(node => findingsOf(remote, node)))
  const all = ofNodes.flatMap(each => each ?? [])
  if (!hasController) all.unshift(outage('the cluster has no controller, so its metadata may be outdated'))
  if (nodes.every((node, index) => !node.isBroker || ofNodes[index] === null))
    all.push({
      level: 'unchecked',
      text: `no broker runs a version after ${PREVIOUS_RELEASE}, so none can make the check`
    })
  const worded = all.map(({ level, text, advice, commands = [] }) => ({
    level,
    text,
    advice: advice || null,
    commands: commands.map(([words, names = [], flags]) => commandText(words.split(' '), names, flags))
  }))
  // Every broker reports what it finds in the metadata.
  const findings = [...new Map(worded.map(each => [JSON.stringify(each), each])).values()]
  findings.sort((a, b) => ORDER.indexOf(a.level) - ORDER.indexOf(b.level))
  return { release: PREVIOUS_RELEASE, isSafe: findings.every(each => each.level === 'note'), findings }
}

/** Null for a broker that has been rolled back already. */
async function findingsOf(remote: Remote, node: NodeState): Promise<RollbackFinding[] | null> {
  const { id, condition } = node
  if (condition !== 'running') return [outage(`node ${id} is ${condition}`)]
  if (!node.isBroker) {
    const text = `node ${id} is only a controller, so clients cannot read its static settings`
    return [{ level: 'note', text, advice: `remove those that 'moldau config' of ${PREVIOUS_RELEASE} does not list` }]
  }
  try {
    // A broker of another release responds with its version.
    const response = await remote.to(id, describeCluster, { rollbackTo: PREVIOUS_RELEASE })
    if (response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return [DENIED]
    const [answer] = response.rollbackResponse
    if (answer !== undefined) return JSON.parse(answer.findings.toString())
    const version = response.measures[0]?.version
    if (version === PREVIOUS_RELEASE) return null
    const text = `broker ${id} runs ${version ?? 'Apache Kafka'}, which cannot make this check`
    return [{ level: 'unchecked', text, advice: 'follow the manual page "Version compatibility"' }]
  } catch (error) {
    if (!isFailure(error)) throw error
    return [outage(`broker ${id} did not respond: ${error.message}`)]
  }
}
