import{a as o}from"./chunk-OZGSHLIR.js";import"./chunk-5WTF6KWS.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{o as completeProtection};
