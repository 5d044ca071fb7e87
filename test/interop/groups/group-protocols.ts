// The Java client and Kafka's tools with consumer groups of KIP-848 and with share groups, on one broker and on three.

import type { Suite } from '../frame/suite.ts'
import { groupSettings, playAll } from './group-clients.ts'
import { consumerPlays, longConsumerPlays } from './java-consumers.ts'
import { extensionPlays, longSharePlays, sharePlays } from './java-shares.ts'

export const groupProtocols: Suite = {
  name: 'group-protocols',
  settings: groupSettings,
  run: (target, checks) =>
    playAll(target, checks, {
      ...consumerPlays,
      ...sharePlays,
      ...(target.kind === 'moldau' ? extensionPlays : {}),
      ...(target.fast ? {} : { ...longConsumerPlays, ...longSharePlays })
    })
}

export const groupProtocolsThree: Suite = { ...groupProtocols, name: 'group-protocols-three', nodes: 3 }
