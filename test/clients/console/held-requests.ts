// Makes the requests of a page slow or lets them fail.
import type { Page } from 'playwright-core'

/** Watches the requests that can change something, dry runs included. */
export class HeldRequests {
  count = 0
  fails = false
  #held: (() => void)[] | null = null

  static async of(page: Page): Promise<HeldRequests> {
    const requests = new HeldRequests()
    await page.route('**/api/**', async route => {
      if (route.request().method() === 'GET') return await route.continue()
      requests.count++
      if (requests.fails) return await route.abort()
      const held = requests.#held
      if (held !== null) await new Promise<void>(resolve => held.push(resolve))
      await route.continue()
    })
    return requests
  }

  hold(): void {
    this.#held = []
  }

  release(): void {
    for (const each of this.#held ?? []) each()
    this.#held = null
  }
}
