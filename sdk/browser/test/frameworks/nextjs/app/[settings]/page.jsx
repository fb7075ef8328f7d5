"use client";
import { useBooleanFlagValue } from "@openfeature/react-sdk";
import { OpenFeature } from "@openfeature/web-sdk";
import { notFound, redirect, useSearchParams } from "next/navigation";
import { useSyncExternalStore } from "react";

export default function Checkout() {
  const query = useSearchParams();
  const isNew = useBooleanFlagValue(query.get("flag"), false);
  const isHydrated = useSyncExternalStore(
    () => () => {},
    () => true,
    () => false,
  ); // without a bootstrap value, the server renders "old"
  const fault = isNew && query.get("fault");
  if (isNew && typeof window !== "undefined") Object.assign(window, { OpenFeature, reached: [fault || "end"] });
  if (fault === "render") throw new TypeError("the cart has no total");
  if (fault === "redirect") redirect("/end");
  if (fault === "notFound") notFound();
  return <h1>{isNew && isHydrated ? "new" : "old"}</h1>;
}
