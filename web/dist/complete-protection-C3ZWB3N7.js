import{a as o}from"./chunk-N7QRVCKI.js";import"./chunk-5WTF6KWS.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{o as completeProtection};
