import{t as o}from"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{o as removeFlags};
