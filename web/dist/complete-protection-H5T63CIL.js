import{a as o}from"./chunk-VMX6T57U.js";import"./chunk-5WTF6KWS.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{o as completeProtection};
