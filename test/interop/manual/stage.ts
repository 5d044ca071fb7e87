// What a page of the manual assumes before its commands: a running broker, topics, files.
import { type Block, blocksOf } from './blocks.ts'
import type { Terminal } from './terminal.ts'

type Step = (terminal: Terminal) => Promise<unknown>

export interface Scene {
  readonly prepare: Step
  /** Blocks of other pages that this one tells its reader to do first. */
  readonly continues?: readonly Block[]
  /** A file of the suites' cache without which the page is skipped. */
  readonly needs?: string
  /** Programs without which the page is skipped. */
  readonly tools?: readonly string[]
  /** What the text around a command asks for, by the beginning of that command. */
  readonly before?: Readonly<Record<string, Step>>
  /** Checks the state in which the page leaves its reader. */
  readonly after?: Step
}

export const READY = /moldau.* is ready/
export const ORDERS = 'moldau topic create orders -p 3 --if-not-exists && seq 9 | moldau produce orders'
export const BILLING = 'moldau consume orders -g billing --from start --exit'
export const worker = (group: string, body: string): string =>
  `node --input-type=module -e "import { queue } from 'moldau'
  for await (const job of queue('orders', { group: '${group}' })) { ${body}; break }"`

export async function startBroker(terminal: Terminal, words = ''): Promise<void> {
  await terminal.stop('broker')
  terminal.start('broker', `moldau start ${words}`)
  await terminal.prints('broker', READY)
}

export async function withOrders(terminal: Terminal, words = ''): Promise<void> {
  await startBroker(terminal, words)
  await terminal.run(ORDERS)
}

/** Commands without `--config` then reach this broker as its administrator. */
export async function startSecured(terminal: Terminal): Promise<void> {
  await terminal.stop('broker')
  await terminal.run('rm -rf moldau-data; [ -e moldau.properties ] || moldau secure')
  await startBroker(terminal, 'moldau.properties')
  await terminal.run('moldau profile add admin --config moldau-secrets/admin.properties --use')
}

export function settingsIn(page: string): (readonly string[])[] {
  return blocksOf(page)
    .filter(each => each.lines.every(line => /^[a-z.]+=/.test(line)))
    .map(each => each.lines)
}

/** All nodes are on one machine here, so each has its console at its own name. */
function ofNode(id: number, lines: readonly string[]): string[] {
  return lines.map(line => {
    if (line.startsWith('controller.quorum.')) return line
    const own = line.replace('node.id=1', `node.id=${id}`).replaceAll('kafka-1', `kafka-${id}`)
    return id === 1 ? own : own.replace('localhost', `kafka-${id}`).replace('moldau-data', `moldau-data-${id}`)
  })
}

export async function startNode(terminal: Terminal, id: number, lines: readonly string[]): Promise<void> {
  await terminal.stop(`node ${id}`)
  terminal.write(`node-${id}.properties`, ofNode(id, lines))
  terminal.start(`node ${id}`, `moldau start node-${id}.properties`)
  await terminal.prints(`node ${id}`, READY)
}

export async function withCluster(terminal: Terminal): Promise<void> {
  terminal.start('broker', 'moldau dev')
  await terminal.prints('broker', READY)
  await terminal.run(ORDERS)
}

export async function withBilling(terminal: Terminal): Promise<void> {
  await withOrders(terminal)
  await terminal.run(BILLING)
}

/** The data directories of the manual are below the terminal's. */
export function withLocalPaths(line: string, directory = '"$PWD"'): string {
  return line.replace(/\/(disk\d|var\/lib)\/moldau/g, path => directory + path)
}
