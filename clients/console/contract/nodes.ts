// The schema of /api/nodes.
import { type Static, Type } from 'typebox'
import { Broker, count, Finding, nullable, Overview } from './contract.ts'

export const NodeList = Type.Object({
  hasController: Overview.properties.hasController,
  causes: Type.Array(Finding, { description: 'The causes of an outage, each before its consequences' }),
  nodes: Type.Array(
    Type.Object({
      id: count(),
      address: nullable(Type.String()),
      isBroker: Type.Boolean(),
      isVoter: Type.Boolean({ description: 'False if the voters are not known' }),
      isController: Type.Boolean({ description: 'True for the active controller' }),
      isReachable: Type.Boolean({ description: 'Whether the broker responds to the console' }),
      isOwn: Type.Boolean({ description: 'True for the broker that serves this console, if that is known' }),
      condition: Broker.properties.condition,
      consoleUrl: nullable(Type.String({ description: 'Null without a console, or without Describe on the cluster' }))
    })
  )
})

export type NodeList = Static<typeof NodeList>
