// AlterConfigs, versions 0-2: replaces all settings of a resource. Settings that are missing in the request get their
// defaults.
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { ConfigOperation } from '../../../replication/controller/configs.ts'
import { forwarded } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { alter, refuseEach } from './altered-resources.ts'
import { settledHere } from './config-changes.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'logger' | 'config' | 'security' | 'controller' | 'channel'>

export const onAlterConfigs = forwarded(
  alterConfigs,
  ({ resources, validateOnly }, context, services: Needs) =>
    alter(
      {
        resources,
        settle: resource => {
          const configs = resource.configs.map(each => ({ ...each, configOperation: ConfigOperation.SET }))
          return settledHere({ ...resource, configs }, { validateOnly, isLegacy: true }, context, services)
        },
        decide: asked => services.controller.alterConfigs(asked, validateOnly),
        forward: (asked, here) =>
          services.channel.forwardRequest(alterConfigs, { resources: asked, validateOnly }, context, here)
      },
      context
    ),
  refuseEach,
  'parts'
)
