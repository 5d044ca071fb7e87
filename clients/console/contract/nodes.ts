// The schemas of the nodes' conditions, and of the overview that builds on them.
import { type Static, Type } from 'typebox'
import { count, Broker as Figures, Finding, nullable, Overview as Totals, timestamp } from './contract.ts'

const Condition = Type.String({
  description: 'running, down, not responding, cut off, starting, fenced, not reachable from here, or unknown'
})

export const NodeList = Type.Object({
  hasController: Type.Boolean({
    description: 'If false, leaders and in-sync replicas are those from before the outage'
  }),
  causes: Type.Array(Finding, { description: 'The causes of an outage, each before its consequences' }),
  nodes: Type.Array(
    Type.Object({
      id: count(),
      address: nullable(Type.String()),
      isBroker: Type.Boolean(),
      isVoter: Type.Boolean({ description: 'False if the voters are not known' }),
      isController: Type.Boolean({ description: 'True for the active controller' }),
      isReachable: Type.Boolean({ description: 'Whether the broker answers the console' }),
      isOwn: Type.Boolean({ description: 'True for the broker that serves this console, if that is known' }),
      condition: Condition,
      consoleUrl: nullable(Type.String({ description: 'Null without a console, or without Describe on the cluster' }))
    })
  )
})

export const Broker = Type.Object({ ...Figures.properties, condition: Condition })

export const Overview = Type.Object({
  ...Totals.properties,
  brokers: Type.Array(Broker),
  findings: Type.Array(Type.Object({ ...Finding.properties, isUnchecked: Type.Optional(Type.Boolean()) })),
  hasController: NodeList.properties.hasController,
  old: Type.Array(
    Type.Object({
      part: Type.Union([Type.Literal('brokers'), Type.Literal('largest'), Type.Literal('behind')]),
      readAtMs: nullable(timestamp('When the part was last read; null if it never was'))
    }),
    {
      description:
        'The parts that cannot be read at the moment. `brokers` includes the numbers of topics and partitions'
    }
  )
})

export type NodeList = Static<typeof NodeList>
export type Broker = Static<typeof Broker>
export type Overview = Static<typeof Overview>
