import{a as o}from"./chunk-YN7DLQFX.js";import"./chunk-5WTF6KWS.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{o as completeProtection};
