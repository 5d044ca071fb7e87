// Finds the gateway of a container's network. Connections from the host machine to the container arrive from this
// address. A client on the host machine can always connect to localhost and the published port, but not always to the
// container's own address.
import { NodeFiles } from '../../storage/files/files-node.ts'

/** Files that Docker and Podman create in each container. */
const MARKS = ['/.dockerenv', '/run/.containerenv']
const ROUTES = '/proc/net/route'

/** The address of the gateway; null outside of a container, or if the container has no network of its own. */
export function hostGateway(env: Readonly<Record<string, string | undefined>> = process.env): string | null {
  const files = new NodeFiles()
  const isContainer = MARKS.some(path => files.readFileSync(path) !== null) || (env.container ?? '') !== ''
  // In Kubernetes the gateway is the node. Clients on the node can reach the pod's address, so they need no other
  // address.
  if (!isContainer || env.KUBERNETES_SERVICE_HOST !== undefined) return null
  return gatewayIn(files.readFileSync(ROUTES)?.toString() ?? '')
}

/** Returns the gateway of the default route. `routes` is the text of /proc/net/route, which lists addresses in
 *  hexadecimal digits, with the bytes in reverse order. */
export function gatewayIn(routes: string): string | null {
  for (const line of routes.split('\n').slice(1)) {
    const [, destination, gateway = ''] = line.split('\t')
    if (destination !== '00000000' || !/^[\dA-F]{8}$/.test(gateway) || gateway === '00000000') continue
    return [...Buffer.from(gateway, 'hex')].reverse().join('.')
  }
  return null
}
