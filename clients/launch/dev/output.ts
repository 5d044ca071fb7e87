// The lines that `moldau dev` prints to standard output. There are no colours if that is not a terminal.
import pc from 'picocolors'
import type { NodeState } from '../processes/node-process.ts'
import type { ClusterView, Place } from '../processes/watch.ts'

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

export function nodeName(nodeId: number): string {
  return (NODE_COLOURS[(nodeId - 1) % NODE_COLOURS.length] ?? inColour.white)(`node ${nodeId}`)
}

interface Nodes {
  readonly layout: readonly Place[]
  process(nodeId: number): { readonly state: NodeState; readonly pid: number | null }
}

/** The metadata cannot tell this: it changes late, and not at all without a controller. */
export function servingIds(cluster: Nodes): number[] {
  return idsIn(cluster, ['running', 'stopping'])
}

function idsIn(cluster: Nodes, states: readonly NodeState[]): number[] {
  return cluster.layout.map(each => each.nodeId).filter(nodeId => states.includes(cluster.process(nodeId).state))
}

/** Null while enough nodes run to elect a controller. */
export function missingMajority(cluster: Nodes): string | null {
  const count = cluster.layout.length
  const needed = Math.floor(count / 2) + 1
  if (idsIn(cluster, ['starting', 'running']).length >= needed) return null
  return `no majority: electing leaders needs ${needed} of ${count} nodes; start or resume one`
}

/** One line for each node, with the controller and the leaderships. */
export function statusLines(cluster: Nodes, view: ClusterView | null, controller: number | null): string[] {
  const serving = servingIds(cluster)
  const outage = missingMajority(cluster)
  const lines = cluster.layout.map(({ nodeId, host, port }) => {
    const { state, pid } = cluster.process(nodeId)
    const shown = (STATE_COLOURS[state] ?? inColour.dim)(state.padEnd(8))
    const isServing = serving.includes(nodeId)
    const led = view?.partitions.filter(each => each.leaderId === nodeId).length
    const facts = [
      `${host}:${port}`,
      pid === null ? '' : `pid ${pid}`,
      isServing && view?.brokers.includes(nodeId) ? `leads ${led}` : '',
      isServing && outage === null && controller === nodeId ? 'controller' : ''
    ]
    return `  ${nodeName(nodeId)}  ${shown} ${facts.filter(each => each !== '').join(', ')}`
  })
  lines.push(view === null ? '  no node responds' : partitionsLine(view, serving))
  if (outage !== null) lines.push(`  ${outage}`)
  return lines
}

function partitionsLine({ partitions }: ClusterView, serving: readonly number[]): string {
  const behind = partitions.filter(({ replicas, isr }) =>
    replicas.some(id => !isr.includes(id) || !serving.includes(id))
  )
  const leaderless = partitions.filter(each => !serving.includes(each.leaderId))
  return `  ${partitions.length} partitions, ${behind.length} with a replica out of sync, ${leaderless.length} without a leader`
}
