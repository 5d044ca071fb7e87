// moldau move-in: guides the change of a running cluster from Apache Kafka to moldau, node by node, and back.
import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Cluster, Node, Remark } from '../../operations/move-in/cluster.ts'
import type { Target } from '../../operations/move-in/readiness.ts'
import { survey } from '../../operations/move-in/survey.ts'
import { check, rolesOf, type Status, status } from '../../operations/move-in/verdicts.ts'
import { mayPass } from '../../operations/requests/remote.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printJson, printLine, printTable, shellWord } from '../base/print.ts'
import { repeatUntilDone, waitOption } from '../base/waiting.ts'

type Flags = ConnectionFlags & OutputFlags
type StatusFlags = Flags & { readonly back?: boolean; readonly wait: number }

/** A node that hangs counts as not running, and must not hold up the report for long. */
const LIMITS = { requestTimeoutMs: 10_000, apiTimeoutMs: 15_000 }
const NAMES = { kafka: 'Apache Kafka', moldau: 'moldau', unknown: 'unknown' } as const

export function define(command: Command): void {
  withOutput(withConnection(command.command('check')))
    .description('Check whether a Kafka cluster can be migrated node by node, and list the blockers and the steps.')
    .action(runCheck)
  withOutput(withConnection(command.command('status')))
    .description(
      'Show whether each node runs Kafka or moldau. Exit with 0 if the next node can be replaced, or if all have been.'
    )
    .option('--back', 'check a rollback to Kafka')
    .addOption(waitOption('how long to wait until the next node can be replaced'))
    .action(runStatus)
}

async function runCheck(flags: Flags): Promise<void> {
  const cluster = await withRemote(flags, remote => survey(remote, true), LIMITS)
  const found = check(cluster, connectionText(flags))
  if (found.obstacles.length > 0) process.exitCode = 1
  if (flags.output === 'json') return printJson({ ...jsonOf(cluster), ...found })
  printReport(cluster, found)
  if (found.way === 'unknown') return
  if (found.way === 'none') return printLine('All nodes run moldau.')
  const when =
    found.obstacles.length === 0 ? 'Nothing stands in the way. The steps:' : 'When the obstacles are removed:'
  printLine(
    found.way === 'mirror' ? 'As it is, this cluster cannot be replaced node by node. A mirror can copy it:' : when
  )
  for (const [index, step] of found.steps.entries()) printLine(`${index + 1}. ${step}`)
}

async function runStatus(flags: StatusFlags): Promise<void> {
  const target: Target = flags.back ? 'kafka' : 'moldau'
  const seen: { last: [Cluster, Status] | null } = { last: null }
  // Each attempt connects again, because the node at the address may be the one that is being replaced.
  const attempt = async (): Promise<string | null> => {
    try {
      seen.last = null
      const cluster = await withRemote(flags, remote => survey(remote, false), LIMITS)
      seen.last = [cluster, status(cluster, target)]
      return seen.last[1].obstacles[0]?.text ?? null
    } catch (error) {
      if (flags.wait === 0 || !mayPass(error)) throw error
      return (error as Error).message
    }
  }
  await repeatUntilDone(flags.wait, attempt).catch(error => {
    if (!(error instanceof MoldauError) || seen.last === null) throw error
    process.exitCode = 1
  })
  const [cluster, found] = seen.last!
  if (flags.output === 'json') return printJson({ ...jsonOf(cluster), ...found })
  printReport(cluster, found)
  printLine(conclusionOf(found, target))
}

function conclusionOf({ next, isDone, obstacles }: Status, target: Target): string {
  if (isDone) return `All nodes run ${NAMES[target]}.`
  if (obstacles.length > 0) return 'Stop no node now.'
  return `Node ${next} is next: shut it down gracefully, and start ${NAMES[target]} with its settings file.`
}

function jsonOf({ clusterId, nodes }: Cluster) {
  const shown = (node: Node) => {
    const { nodeId, program, version, isRunning } = node
    return { nodeId, roles: rolesOf(node), program, version, isRunning }
  }
  return { clusterId, nodes: nodes.map(shown) }
}

function printReport({ nodes }: Cluster, found: Readonly<Record<'obstacles' | 'warnings', readonly Remark[]>>): void {
  if (nodes.length > 0) {
    const rowOf = (node: Node) => {
      const { nodeId, program, version, isRunning } = node
      return [nodeId, rolesOf(node).join(', '), NAMES[program], version ?? '-', isRunning ? 'running' : 'not running']
    }
    printTable(['NODE', 'ROLES', 'PROGRAM', 'VERSION', 'STATE'], nodes.map(rowOf))
    printLine('')
  }
  const print = (mark: string, { text, advice }: Remark): void => {
    printLine(`${mark}${text}`)
    if (advice !== undefined) printLine(`          -> ${advice}`)
  }
  for (const each of found.obstacles) print('obstacle  ', each)
  for (const each of found.warnings) print('warning   ', each)
  if (found.obstacles.length + found.warnings.length > 0) printLine('')
}

function connectionText({ bootstrap, config, profile }: ConnectionFlags): string {
  const given = Object.entries({ '-b': bootstrap, '--config': config, '--profile': profile })
  return given.flatMap(([flag, value]) => (value === undefined ? [] : [`${flag} ${shellWord(value)}`])).join(' ')
}
