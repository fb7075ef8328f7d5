import{a as o}from"./chunk-3PUCK7IE.js";import"./chunk-5WTF6KWS.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{o as completeProtection};
