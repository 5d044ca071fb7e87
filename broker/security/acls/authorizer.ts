// Decides whether a caller may perform an operation on a resource.
import type { Caller } from '../../net/request-context.ts'

export class Authorizer {
  readonly isEnabled: boolean

  constructor({ config }: { config: { get(key: 'authorizer.class.name'): string }; [part: string]: unknown }) {
    this.isEnabled = config.get('authorizer.class.name') !== ''
  }

  allows(_caller: Caller, _operation: string, _resourceType: string, _name: string): boolean {
    return !this.isEnabled
  }

  loaded(): void {}
}
