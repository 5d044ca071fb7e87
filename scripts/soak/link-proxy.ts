// Proxies for the connections between brokers on one machine, including those between their controllers. They can stop
// one direction of a connection: they either hold the bytes, or reset the connection. Each pair of nodes has its own
// proxies, so that both nodes of a connection are known.
import type { NodeLayout } from '../../clients/launch/processes/layout.ts'
import { TcpProxy } from '../harness/proxy.ts'

export type CutMode = 'hold' | 'reset'

const name = (from: number, to: number): string => `${from}>${to}`

export class LinkProxy {
  readonly #links: { from: number; to: number; address: string; proxy: TcpProxy }[] = []
  readonly #cuts = new Map<string, CutMode>()

  constructor(layout: readonly NodeLayout[]) {
    for (const from of layout) {
      for (const to of layout.filter(each => each !== from)) {
        for (const port of [to.port, to.controllerPort]) this.#add(from.nodeId, to, port)
      }
    }
  }

  async start(): Promise<void> {
    for (const { proxy } of this.#links) await proxy.listen()
  }

  /** Returns LINK_PORTS for one node. The value maps each address of the other nodes to the port of a proxy. */
  environmentOf(nodeId: number): Record<string, string> {
    const ports = this.#links.filter(each => each.from === nodeId).map(({ address, proxy }) => [address, proxy.port])
    return { LINK_PORTS: JSON.stringify(Object.fromEntries(ports)) }
  }

  /** Stops the data from one node to another. Data in the opposite direction continues. */
  cut(from: number, to: number, mode: CutMode): void {
    this.#cuts.set(name(from, to), mode)
    for (const { proxy } of this.#links) proxy.update()
  }

  heal(from: number, to: number): void {
    this.#cuts.delete(name(from, to))
    for (const { proxy } of this.#links) proxy.update()
  }

  /** Called before the node is killed. Its proxies would otherwise accept connections to a dead node. */
  async down(nodeId: number): Promise<void> {
    for (const { to, proxy } of this.#links) if (to === nodeId) proxy.stopListening()
  }

  /** Called before the node is started again. */
  async up(nodeId: number): Promise<void> {
    for (const { to, proxy } of this.#links) if (to === nodeId) await proxy.listen()
  }

  stop(): void {
    for (const { proxy } of this.#links) proxy.close()
  }

  #add(from: number, { nodeId: to, host }: NodeLayout, port: number): void {
    const names = { requests: name(from, to), responses: name(to, from) }
    const proxy = new TcpProxy({
      target: { host, port },
      isHeld: direction => this.#cuts.has(names[direction]),
      isReset: () => Object.values(names).some(each => this.#cuts.get(each) === 'reset'),
      passesResets: true
    })
    this.#links.push({ from, to, address: `${host}:${port}`, proxy })
  }
}
