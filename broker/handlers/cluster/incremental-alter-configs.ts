// IncrementalAlterConfigs, versions 0-1 (KIP-339): each resource succeeds or fails as a whole.
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { forwarded } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { alter, refuseEach } from './altered-resources.ts'
import { settledHere } from './config-changes.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'logger' | 'config' | 'security' | 'controller' | 'channel'>

export const onIncrementalAlterConfigs = forwarded(
  incrementalAlterConfigs,
  ({ resources, validateOnly }, context, services: Needs) =>
    alter(
      {
        resources,
        settle: each => settledHere(each, { validateOnly, isLegacy: false }, context, services),
        decide: asked => services.controller.incrementalAlterConfigs(asked, validateOnly),
        forward: (asked, here) =>
          services.channel.forwardRequest(incrementalAlterConfigs, { resources: asked, validateOnly }, context, here)
      },
      context
    ),
  refuseEach,
  'parts'
)
