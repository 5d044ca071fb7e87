// Gives all nodes work that delays their events, as many clients do to brokers with a CPU limit.
import type { SimNode } from '../world/node.ts'
import type { Dice } from '../world/random.ts'
import type { SimulatedCluster } from '../world/world.ts'

/** Ranges in milliseconds. A node below its CPU limit runs at full speed. */
const SATURATED = { turn: [200, 900], gap: [3, 10], cpuShare: 0.2 } as const
const BELOW_LIMIT = { turn: [2, 12], gap: [40, 90], cpuShare: 1 } as const

/** Saturates whichever node leads the first partition of `hotTopic`, or else all nodes. The returned function ends that. */
export function overload({ agenda, nodes }: SimulatedCluster, dice: Dice, hotTopic: string | null): () => void {
  let isOver = false
  const isSaturated = ({ id, services }: SimNode): boolean =>
    hotTopic === null || services?.metadata.image.topicsByName.get(hotTopic)?.partitions[0]?.leader === id
  const beginTurn = (node: SimNode): void => {
    if (isOver) return
    const { turn, gap, cpuShare } = isSaturated(node) ? SATURATED : BELOW_LIMIT
    const turnMs = dice.between(turn[0], turn[1])
    if (node.status === 'up') node.process?.work(turnMs, cpuShare)
    agenda.after(1000 * (turnMs + dice.between(gap[0], gap[1])), () => beginTurn(node))
  }
  for (const node of nodes) beginTurn(node)
  return () => {
    isOver = true
  }
}
