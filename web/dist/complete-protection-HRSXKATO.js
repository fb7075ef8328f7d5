import{a as o}from"./chunk-V3XN6B3J.js";import"./chunk-5WTF6KWS.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{o as completeProtection};
