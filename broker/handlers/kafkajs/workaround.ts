// A workaround runs in place of a handler if kafkajs has sent the request. It calls the handler and its guard by itself.
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import type { Client, KafkajsContext } from '../../features/kafkajs/clients/client.ts'
import type { Answer, Handle } from '../../features/kafkajs/clients/surroundings.ts'
import type { Handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

export interface Call<A extends Api> {
  readonly client: Client
  readonly context: KafkajsContext
  readonly services: Services
  readonly handle: Handle<A>
}

export interface Workaround<A extends Api = Api> {
  readonly api: A
  run(request: RequestOf<A>, call: Call<A>): Answer<A>
}

export function workaround<A extends Api>(api: A, run: NoInfer<Workaround<A>['run']>): Workaround {
  return { api, run } as unknown as Workaround
}

export function withWorkaround(guarded: Handler, workarounds: readonly Workaround[]): Handler {
  const found = workarounds.find(each => each.api === guarded.api)
  if (!found) return guarded
  return {
    ...guarded,
    handle: (request, context: KafkajsContext, services) => {
      const client = context.kafkajs
      if (client === undefined) return guarded.handle(request, context, services)
      const handle: Handle<Api> = changed => guarded.handle(changed, context, services) as Answer<Api>
      return found.run(request, { client, context, services, handle }) as ReturnType<Handler['handle']>
    }
  }
}
