// The real network as a broker uses it: connections take their addresses from `HostNames`.
import { isIP } from 'node:net'
import { lookUpName } from '../../storage/files/name-look-ups.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { HostNames } from './host-names.ts'
import { connectPlain, type Network, nodeNetwork } from './network.ts'

export function brokerNetwork(clock: Clock, logger: Logger, lookUp = lookUpName): Network {
  const names = new HostNames({ clock, logger, lookUp })
  // A start checks and opens its ports one after the other, and each step would wait for a slow name server.
  const own = new Map<string, string>()
  const toListenAt = async (host: string): Promise<string> => {
    if (host === '' || isIP(host) !== 0) return host
    const address = own.get(host) ?? (await firstAddress(host))
    own.set(host, address)
    return address
  }
  return {
    names,
    connect: (host, port) => names.connect(host, find => connectPlain(host, port, find)),
    isFree: ({ host, port }) =>
      toListenAt(host).then(
        address => nodeNetwork.isFree({ host: address, port }),
        () => false
      ),
    listen: async (options, ...listeners) =>
      await nodeNetwork.listen({ ...options, host: await toListenAt(options.host) }, ...listeners)
  }
}

/** A link-local IPv6 address cannot be bound without its interface. */
async function firstAddress(host: string): Promise<string> {
  const found = await process.getBuiltinModule('node:dns').promises.lookup(host, { all: true })
  return (found.find(each => !/^fe[89ab].:/i.test(each.address)) ?? found[0])?.address ?? host
}
