// Runs the commands typed into `moldau dev`, in order. A command does not wait for the previous one to take effect,
// because a starting node may need nodes that are not started yet, and the user may want to kill a starting node.
import type { LocalCluster } from '../processes/cluster.ts'
import type { NodeProcess } from '../processes/node-process.ts'
import { type Command, HELP, type Verb } from './commands.ts'
import { Story } from './failover-report.ts'
import { nodeName, say, sayPlainly, statusLines } from './output.ts'

export class Orders {
  readonly #cluster: LocalCluster
  readonly #stories = new Map<NodeProcess, Story>()
  /** Commands that wait until their node has stopped. Each promise resolves when the last waiting command of the node
   *  has run. */
  readonly #waiting = new Map<NodeProcess, Promise<void>>()
  #queue: Promise<void> = Promise.resolve()
  #isOver = false

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster
  }

  take(command: Command): void {
    this.#queue = this.#queue.then(() => this.#obey(command)).catch(tell)
  }

  /** Ignores all further commands, and prints nothing more. */
  end(): void {
    this.#isOver = true
    for (const story of this.#stories.values()) story.end()
  }

  async #obey(command: Command): Promise<void> {
    const cluster = this.#cluster
    if (this.#isOver) return
    switch (command.verb) {
      case 'nothing':
      case 'quit':
        return
      case 'help':
        return sayPlainly(HELP)
      case 'status': {
        const view = await cluster.view()
        const controller = await cluster.controller()
        return sayPlainly(statusLines(cluster, view, controller).join('\n'))
      }
      case 'unknown':
        return say(`does not know the command '${command.text}'; help lists the commands`)
      default: {
        const nodeId = command.target === 'controller' ? await cluster.controller() : command.target
        if (nodeId === null) return say('has no controller at the moment')
        if (!cluster.has(nodeId)) return say(`has no node ${nodeId}`)
        return await this.#inTurn(command.verb, cluster.process(nodeId))
      }
    }
  }

  /** Runs the commands for one node in order. If a command has to wait until its node has stopped, commands for other
   *  nodes continue. */
  async #inTurn(verb: Verb, node: NodeProcess): Promise<void> {
    const before = this.#waiting.get(node)
    if (before === undefined && !(verb === 'start' && node.state === 'stopping')) return await this.#act(verb, node)
    const turn = (before ?? node.ended).then(() => this.#act(verb, node)).catch(tell)
    this.#waiting.set(node, turn)
    void turn.then(() => {
      if (this.#waiting.get(node) === turn) this.#waiting.delete(node)
    })
  }

  async #act(verb: Verb, node: NodeProcess): Promise<void> {
    const cannot = (why: string) => say(`${nodeName(node.nodeId)} ${why}`)
    if (this.#isOver) return
    switch (verb) {
      case 'kill':
        if (node.isDown) return cannot('is not running')
        await this.#story(node).goes('was killed', () => void node.kill())
        return await node.ended
      case 'stop':
        if (node.isDown) return cannot('is not running')
        if (node.state === 'stopping') return cannot('is stopping already')
        return await this.#story(node).goes('is shutting down', () => void node.stop())
      case 'pause':
        if (!node.isUp) return cannot('is not running')
        return await this.#story(node).goes('is paused', () => node.pause())
      case 'resume':
        if (node.state !== 'paused') return cannot('is not paused')
        node.resume()
        return this.#story(node).returns('continues')
      case 'start':
        if (node.state === 'paused') return cannot('is paused; use resume')
        if (!node.isDown) return cannot(node.state === 'starting' ? 'is starting already' : 'is running')
        return this.#story(node).starts()
      default:
        return verb satisfies never
    }
  }

  #story(node: NodeProcess): Story {
    this.#stories.get(node)?.end()
    const story = new Story(this.#cluster, node)
    this.#stories.set(node, story)
    return story
  }
}

function tell(error: unknown): void {
  say((error as Error).message)
}
