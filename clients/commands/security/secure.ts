// moldau secure: defines its flags, and prints the created files and the next steps. The password is never printed,
// because the output of an installation often ends up in a log.
import { isIP } from 'node:net'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { AUTHORITY_DAYS, CERTIFICATE_DAYS } from '../../operations/secure/authority.ts'
import { javaSettings, kafkajsCode, type Login, librdkafkaSettings } from '../../operations/secure/client-settings.ts'
import { endpointText, storeSettings } from '../../operations/secure/node-settings.ts'
import { propertiesText } from '../../operations/secure/properties-edit.ts'
import { type Administrator, NODE_SUBJECT } from '../../operations/secure/secrets.ts'
import {
  type Certified,
  DEFAULT_DIRECTORY,
  DEFAULT_FILE,
  makeCertificates,
  type NamedNode,
  type Secured,
  type SecureOptions,
  secure
} from '../../operations/secure/secure.ts'
import { note, pathText, printLine } from '../base/print.ts'
import { numberBetween } from '../base/settings-text.ts'

const EXAMPLES = `
Examples:
  moldau secure                                  one broker on this machine
  moldau secure node-*.properties                all nodes of a cluster
  moldau secure --renew                          keeps the certificate authority (CA)
  moldau secure --certificates-only --node 1=kafka-1.example.com --node 2=10.0.0.2`
const PROTECTIONS = {
  PLAINTEXT: 'open to everyone',
  SASL_PLAINTEXT: 'authentication without TLS',
  SASL_SSL: 'TLS and authentication',
  SSL: 'TLS'
}
const OVERRIDING = /^KAFKA_(\w*LISTENER\w*|SSL_\w+|SASL_\w+|SUPER_USERS|AUTHORIZER_\w+|ALLOW_EVERYONE_\w+)$/

export function define(command: Command): void {
  const ofSettings = ['admin', 'brokerPort']
  command
    .argument('[FILE...]', `the settings of each node (default: ${DEFAULT_FILE}, which is created if necessary)`)
    .option(
      '--dir <DIRECTORY>',
      `directory for keys and the password (default: ${DEFAULT_DIRECTORY} beside the first FILE)`
    )
    .option('--host <NAME>', 'an additional name or IP address for all certificates; may be repeated', collectHosts)
    .option('--node <ID=NAMES>', 'names or IP addresses for the certificate of one node; may be repeated', collectNodes)
    .option('--admin <NAME>', 'the name of the administrator (default: admin)', parseAdmin)
    .option(
      '--broker-port <PORT>',
      "port of a new inter-broker listener (default: the clients' port + 300)",
      numberBetween(1, 65_535)
    )
    .option('--days <N>', 'how long new certificates are valid', numberBetween(1, AUTHORITY_DAYS), CERTIFICATE_DAYS)
    .addOption(
      new Option('--certificates-only', 'change no settings, and create no administrator').conflicts(ofSettings)
    )
    .addOption(new Option('--renew', 'only replace the certificates of the nodes').conflicts(ofSettings))
    .addHelpText('after', EXAMPLES)
    .action(run)
}

function collectHosts(text: string, earlier: readonly string[] = []): readonly string[] {
  const hosts = text.split(',').map(each => each.trim().toLowerCase())
  const isHost = (host: string): boolean =>
    (isIP(host) !== 0 && !host.includes('%')) || /^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host)
  if (!hosts.every(isHost)) throw new InvalidArgumentError('Write a host name or an IP address, without a port.')
  return [...earlier, ...hosts]
}

function collectNodes(text: string, earlier: readonly NamedNode[] = []): readonly NamedNode[] {
  const [, id, hosts] = /^(\d{1,9})=(.+)$/.exec(text) ?? []
  if (hosts === undefined) throw new InvalidArgumentError('Write for example 1=kafka-1.example.com,10.0.0.1.')
  return [...earlier, { nodeId: Number(id), hosts: collectHosts(hosts) }]
}

function parseAdmin(text: string): string {
  if (text === 'ANONYMOUS')
    throw new InvalidArgumentError('That name is reserved for clients that do not authenticate.')
  if (!/^\w[\w.@-]{0,99}$/.test(text)) throw new InvalidArgumentError('Use letters, digits and . _ - @ only.')
  return text
}

async function run(paths: readonly string[], flags: SecureOptions & { certificatesOnly?: boolean }): Promise<void> {
  if (flags.certificatesOnly || flags.renew) {
    const certified = await makeCertificates(paths, flags)
    printCertificates(certified)
    if (flags.renew) return printLine('\nCopy the files of remote nodes to those nodes. No restart is needed.')
    const stores = storeSettings(certified.certificates[0]?.file ?? '', certified.secrets.authorityFile)
    const settings = propertiesText([...stores, ['super.users', `User:${NODE_SUBJECT}`]])
    return printBlock('Settings for a node, each with its own key store:', settings)
  }
  const result = await secure(paths, flags)
  printCertificates(result)
  printFiles(result)
  if (result.login !== null) printClients(result.login, result.administrator)
  printNextSteps(result)
  for (const warning of warningsOf(result)) note(`warning: ${warning}`)
}

function printCertificates({ secrets, authority, certificates }: Certified): void {
  printLine(`${authority} the certificate authority ${pathText(secrets.authorityFile)}`)
  for (const { file, outcome, hosts, notAfter } of certificates) {
    printLine(
      `${outcome} ${pathText(file)} for ${hosts.join(', ')}, valid until ${notAfter.toISOString().slice(0, 10)}`
    )
  }
}

function printFiles({ files }: Secured): void {
  for (const { path, isChanged, backup, config } of files) {
    if (backup !== null) printLine(`changed ${pathText(path)}; the earlier version is ${pathText(backup)}`)
    else printLine(`${isChanged ? 'created' : 'kept'} ${pathText(path)}`)
    for (const listener of config.listeners) {
      const isMutual = listener.protocol === 'SSL' && config.ofListener(listener.name, 'ssl.client.auth') === 'required'
      printLine(`  ${endpointText(listener)}: ${isMutual ? 'mutual TLS' : PROTECTIONS[listener.protocol]}`)
    }
    if (config.isGiven('moldau.http.tls.listener')) {
      printLine(`  ${config.get('moldau.http.listener')}: HTTPS, also for health probes`)
    }
  }
}

function printClients(login: Login, { name, passwordFile, javaFile, librdkafkaFile }: Administrator): void {
  const shown = { ...login, password: '...' }
  printBlock('kafkajs:', kafkajsCode(login, passwordFile))
  printBlock(`Java and Kafka's tools (with the password in ${pathText(javaFile)}):`, javaSettings(shown))
  printBlock(`librdkafka and kcat -F (with the password in ${pathText(librdkafkaFile)}):`, librdkafkaSettings(shown))
  printLine(`\nThe administrator is ${name}, also in the console. The password is in ${pathText(passwordFile)}.`)
}

function printNextSteps({ files, secrets, administrator, login }: Secured): void {
  if (!files.some(each => each.isChanged)) return
  if (files.some(each => each.config.hasOtherNodes)) {
    printLine(
      `Each node needs its settings, and ca.pem and its node-ID.pem in ${secrets.directory}. No node needs ca.key.`
    )
    printLine('Unsecured and secured nodes cannot reach each other: stop all unsecured nodes first.')
  }
  const starts = files.filter(each => each.isChanged).map(each => `moldau start ${pathText(each.path)}`)
  const commands = ['user add alice --save alice.properties', 'acl allow alice --producer --topic orders']
  const asAdministrator = commands.map(each => `moldau ${each} --config ${pathText(administrator.javaFile)}`)
  printBlock('Next:', [...starts, ...(login === null ? [] : asAdministrator)].join('\n'))
}

function warningsOf({ files, secrets }: Secured): string[] {
  const voters = new Set(files.flatMap(each => each.config.voters.map(voter => voter.nodeId)))
  const warnings = [...voters]
    .filter(nodeId => !secrets.nodeIds.includes(nodeId))
    .map(
      nodeId =>
        `node ${nodeId} is not secured yet; run moldau secure --dir ${pathText(secrets.directory)} with its file`
    )
  for (const { path, config } of files) {
    if (config.listeners.some(each => each.protocol === 'PLAINTEXT'))
      warnings.push(`${path} has a listener without TLS and authentication`)
    if (!config.get('authorizer.class.name')) warnings.push(`${path} has no authorizer.class.name, so ACLs are off`)
    if (config.get('allow.everyone.if.no.acl.found')) {
      warnings.push(`${path}: allow.everyone.if.no.acl.found gives all users every permission for which no ACL exists`)
    }
    if (config.hasOtherNodes && config.advertisedListeners.some(each => each.host === null)) {
      warnings.push(`${path} advertises no host; if it is for another machine, add --node ${config.nodeId}=NAME`)
    }
  }
  const variables = Object.keys(process.env).filter(name => OVERRIDING.test(name))
  return [...warnings, ...variables.map(name => `the variable ${name} will override the settings file at startup`)]
}

function printBlock(title: string, text: string): void {
  printLine(`\n${title}\n${text.trimEnd().replace(/^/gm, '  ')}`)
}
