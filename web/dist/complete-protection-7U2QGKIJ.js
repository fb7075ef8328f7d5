import{a as o}from"./chunk-JEUUEYG6.js";import"./chunk-5WTF6KWS.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{o as completeProtection};
