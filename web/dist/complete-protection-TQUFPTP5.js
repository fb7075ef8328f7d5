import{a as o}from"./chunk-DR73BSP6.js";import"./chunk-5WTF6KWS.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{o as completeProtection};
