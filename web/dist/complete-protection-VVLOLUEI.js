import{a as o}from"./chunk-2RIQ77OL.js";import"./chunk-5WTF6KWS.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{o as completeProtection};
