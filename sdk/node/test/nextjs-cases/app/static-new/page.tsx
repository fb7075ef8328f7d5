export default function Page() {
  return <h1>new checkout</h1>;
}
