// A cluster in this process with logins and an authorizer.
import type { Test } from 'tap'
import type { Services } from '../../../broker/handlers/base/services.ts'
import type { Connection } from '../../../clients/connection.ts'
import { startCluster } from '../../harness/brokers.ts'
import { logIn, SECURED } from './users.ts'

/**
 * With several brokers, `admin` and `alice` are connected to a broker that has to forward requests to the controller.
 */
export async function securedCluster(t: Test, brokers = 1, settings: Readonly<Record<string, string>> = {}) {
  const cluster = await startCluster({ brokers, settings: { ...SECURED, ...settings } })
  const opened: Connection[] = []
  t.teardown(async () => {
    for (const each of opened) await each.close()
    // The nodes are killed, because a controlled shutdown of all nodes at once would wait for timeouts.
    await Promise.all(cluster.nodes.map(each => each.kill()))
    await cluster.stop()
  })
  const open = async (port: number, user: string): Promise<Connection> => {
    const connection = await logIn(port, user)
    opened.push(connection)
    return connection
  }
  const nodes = cluster.nodes.map(each => each.broker?.services as Services)
  const active = nodes.find(each => each.controller.isActive) as Services
  const { port } = cluster.node((active.nodeId % brokers) + 1)
  const controllerPort = active.controller.metadataLog.addresses.of(active.nodeId)?.port as number
  const onEachBroker = (user: string) => Promise.all(cluster.nodes.map(each => open(each.port, user)))
  const onController = (user: string) => open(controllerPort, user)
  return {
    cluster,
    nodes,
    active,
    onEachBroker,
    onController,
    admin: await open(port, 'admin'),
    alice: await open(port, 'alice')
  }
}
