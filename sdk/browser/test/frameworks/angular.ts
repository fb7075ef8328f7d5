// The feature renders, is clicked, and navigates to a route with a resolver. Templates are compiled in the page, to spare Angular's CLI.
import "zone.js";
import "@angular/compiler";
import { HttpErrorResponse } from "@angular/common/http";
import { Component, enableProdMode, ErrorHandler } from "@angular/core";
import { bootstrapApplication } from "@angular/platform-browser";
import { provideRouter, RouterLink, RouterOutlet } from "@angular/router";
import * as Sentry from "@sentry/angular";
import { throwError } from "rxjs";
import { fault, flag as key, reach, sentryOptions } from "./feature.js";
import { flag } from "./guide-angular.js";
import { startProvider } from "./provider.js";

declare const WITH_SENTRY: boolean;

@Component({
  selector: "app-feature",
  imports: [RouterLink],
  template: `<p (click)="order()">
    <a routerLink="/cart">{{ reach("render") }}</a>
  </p>`,
})
class Feature {
  reach = reach;

  constructor() {
    setTimeout(() => document.querySelector("a")?.click());
  }

  order(): void {
    reach("click");
    if (fault === "request") throwError(() => new HttpErrorResponse({ status: 500 })).subscribe();
  }
}

@Component({
  imports: [Feature],
  template: `@if (isNew()) {
      <app-feature />
    } @else {
      old
    }`,
})
class Checkout {
  isNew = flag(key);
}

@Component({ selector: "app-cart", template: `{{ text }}` })
class Cart {
  text = reach("end");
}

@Component({ selector: "#root", imports: [RouterOutlet], template: `<router-outlet />` })
class App {}

enableProdMode();
const routes = [
  { path: "", component: Checkout },
  { path: "cart", component: Cart, resolve: { total: () => reach("route") } },
];
if (WITH_SENTRY) Sentry.init({ ...sentryOptions, integrations: [Sentry.browserTracingIntegration()] });
const sentry = WITH_SENTRY ? [{ provide: ErrorHandler, useValue: Sentry.createErrorHandler() }] : [];
void startProvider();
void bootstrapApplication(App, { providers: [provideRouter(routes), ...sentry] });
