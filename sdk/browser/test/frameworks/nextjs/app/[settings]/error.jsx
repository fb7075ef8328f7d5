"use client";

export default function ErrorPage() {
  return <h1>sorry</h1>;
}
