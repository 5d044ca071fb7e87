// Output of `moldau dev`. Its own lines go to standard output. The log lines of the brokers go to standard error, with
// a coloured prefix for each node. There are no colours if the output is not a terminal.
import pc from 'picocolors'
import { readableLine } from '../../../broker/runtime/logger.ts'
import type { LocalCluster } from '../processes/cluster.ts'
import type { NodeState } from '../processes/node-process.ts'
import type { ClusterView } from '../processes/watch.ts'

const inColour = pc.createColors(process.stdout.isTTY === true && process.env.NO_COLOR === undefined)
const NODE_COLOURS = [inColour.cyan, inColour.yellow, inColour.magenta, inColour.green, inColour.blue] as const
const STATE_COLOURS: Partial<Record<NodeState, (text: string) => string>> = {
  running: inColour.green,
  paused: inColour.yellow,
  killed: inColour.red,
  failed: inColour.red
}

export function say(text: string): void {
  process.stdout.write(`${inColour.bold('moldau')} ${text}\n`)
}

export function sayPlainly(text: string): void {
  process.stdout.write(`${text}\n`)
}

/** Prints a log line of a broker in readable form. */
export function showLine(nodeId: number, line: string): void {
  process.stderr.write(`${inNodeColour(nodeId, `node ${nodeId} |`)} ${readable(line)}\n`)
}

export function nodeName(nodeId: number): string {
  return inNodeColour(nodeId, `node ${nodeId}`)
}

function inNodeColour(nodeId: number, text: string): string {
  return (NODE_COLOURS[(nodeId - 1) % NODE_COLOURS.length] ?? inColour.white)(text)
}

function readable(line: string): string {
  if (!line.startsWith('{')) return line
  try {
    return readableLine(line).trimEnd()
  } catch {
    return line
  }
}

/** One line for each node, with the controller and the leaderships. */
export function statusLines(cluster: LocalCluster, view: ClusterView | null, controller: number | null): string[] {
  const lines = cluster.layout.map(({ nodeId, host, port }) => {
    const { state, pid } = cluster.process(nodeId)
    const shown = (STATE_COLOURS[state] ?? inColour.dim)(state.padEnd(8))
    const led = view?.partitions.filter(each => each.leaderId === nodeId).length
    const facts = [
      `${host}:${port}`,
      pid === null ? '' : `pid ${pid}`,
      led === undefined || !view?.brokers.includes(nodeId) ? '' : `leads ${led}`,
      controller === nodeId ? 'controller' : ''
    ]
    return `  ${nodeName(nodeId)}  ${shown} ${facts.filter(each => each !== '').join(', ')}`
  })
  if (view === null) return [...lines, '  no node responds']
  const behind = view.partitions.filter(each => each.isr.length < each.replicas.length).length
  const leaderless = view.partitions.filter(each => each.leaderId < 0).length
  return [
    ...lines,
    `  ${view.partitions.length} partitions, ${behind} with a replica out of sync, ${leaderless} without a leader`
  ]
}
