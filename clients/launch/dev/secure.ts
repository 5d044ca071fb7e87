// `moldau dev --secure`: gives the nodes of a local cluster the settings of `moldau secure`.
import { loadConfig } from '../../../broker/config/config.ts'
import type { Network } from '../../../broker/net/network.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { addressText } from '../../operations/requests/addresses.ts'
import type { Login } from '../../operations/secure/client-settings.ts'
import { BROKER_STEP, HEADING, securedSettings, storeSettings } from '../../operations/secure/node-settings.ts'
import { replaceFile } from '../../operations/secure/private-files.ts'
import { editProperties } from '../../operations/secure/properties-edit.ts'
import { type Administrator, Secrets } from '../../operations/secure/secrets.ts'
import { keyOf, type NodeLayout } from '../processes/layout.ts'

export interface SecuredCluster {
  readonly nodes: readonly NodeLayout[]
  readonly administrator: Administrator
  readonly login: Login
  /** Connects to the inter-broker listener with a node's certificate. This keeps working after the administrator's
   *  password has changed. */
  readonly network: Network
}

export async function secureCluster(open: readonly NodeLayout[], directory: string): Promise<SecuredCluster> {
  const secrets = new Secrets(directory)
  const { authorityFile } = secrets
  await secrets.ensureAuthority()
  const administrator = await secrets.administrator()
  const login = secrets.saveLogin(administrator, open.map(addressText))
  const nodes: NodeLayout[] = []
  for (const node of open) {
    const { file: nodeFile } = await secrets.ensureCertificate(node.nodeId, [])
    const { config } = loadConfig({ file: { path: node.file, text: node.text }, env: process.env, set: node.set })
    const brokerPort = node.port + BROKER_STEP
    const changes = securedSettings(config, {
      nodeFile,
      authorityFile,
      administrator,
      brokerPort,
      hasOtherNodes: config.hasOtherNodes
    })
    const text = editProperties(node.text, changes, HEADING)
    replaceFile(node.file, text)
    // moldau.first.users contains the administrator's credentials. The setting is written to the file and not passed as
    // an argument, because other users of the machine can see a command line.
    const fixed = [...changes].filter(([key, value]) => value !== null && key !== 'moldau.first.users')
    const kept = node.set?.filter(each => !changes.has(keyOf(each))) ?? []
    nodes.push({ ...node, brokerPort, text, set: [...kept, ...fixed.map(each => each.join('='))] })
  }
  const properties = new Map([['security.protocol', 'SSL'], ...storeSettings(secrets.nodeFile(1), authorityFile)])
  return { nodes, administrator, login, network: await clientNetwork(properties) }
}
